// Requests tokens with Go's default transport. See failover_clients.py for the variables and the output.
package main

import (
	"errors"
	"fmt"
	"io"
	"log"
	"net/http"
	"os"
	"strings"
	"time"
)

func seconds(variable string) time.Duration {
	duration, err := time.ParseDuration(os.Getenv(variable) + "s")
	if err != nil {
		log.Fatalf("%s: %v", variable, err)
	}
	return duration
}

func requestToken(client *http.Client) error {
	request, err := http.NewRequest("POST", os.Getenv("ISSUER")+"/token", strings.NewReader("grant_type=client_credentials"))
	if err != nil {
		return err
	}
	request.Header.Set("Authorization", os.Getenv("AUTHORIZATION"))
	request.Header.Set("Content-Type", "application/x-www-form-urlencoded")

	response, err := client.Do(request)
	if err != nil {
		return err
	}
	defer response.Body.Close()

	// The transport reuses a connection only after the body has been read.
	if _, err := io.Copy(io.Discard, response.Body); err != nil {
		return err
	}
	if response.StatusCode != http.StatusOK {
		return errors.New(response.Status)
	}
	return nil
}

func now() float64 {
	return float64(time.Now().UnixMilli()) / 1000
}

func main() {
	client := &http.Client{Timeout: seconds("TIMEOUT_S")}
	for {
		start := now()
		result := "ok"
		if err := requestToken(client); err != nil {
			result = err.Error()
		}

		fmt.Printf("request %.3f %.3f %s\n", start, now(), result)
		time.Sleep(seconds("PAUSE_S"))
	}
}
