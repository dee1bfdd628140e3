# Add this route to each virtual host of the app, before its other routes.
routes:
  <<route>>
# Add these filters after those that affect routing, and before any cache filter and the router.
# They check all virtual hosts of the filter chain, so give the app its own chain.
http_filters:
  <<filters>>
# Add this cluster.
clusters:
  <<nodes>>
