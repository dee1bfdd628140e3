-- Checks a request with Symbolon. This file is the same for all apps.
local IDENTITY = { "remote-user", "remote-name", "remote-email", "remote-groups" }
local RELAYED = { "location", "referrer-policy", "www-authenticate", "content-type", "cache-control", "retry-after", "symbolon-result" }
local OMITTED = { ["connection"] = true, ["content-length"] = true, ["expect"] = true, ["transfer-encoding"] = true, ["upgrade"] = true }

-- Returns the status, headers, body and cookies of the node's response, or nothing if no node responded.
local function check(txn, path)
    local headers = txn.http:req_get_headers()
    headers["x-forwarded-method"] = { [0] = txn.sf:method() }
    headers["x-forwarded-uri"] = { [0] = txn.sf:pathq() }
    local lines = { "GET " .. path .. " HTTP/1.0" }
    for name, values in pairs(headers) do
        if not OMITTED[name] then
            for index = 0, #values do
                lines[#lines + 1] = name .. ": " .. values[index]
            end
        end
    end

    -- The frontend symbolon_check balances over the nodes.
    local socket = core.tcp()
    socket:settimeout(20)
    if not socket:connect("127.0.0.1", 9181) then return end
    socket:send(table.concat(lines, "\r\n") .. "\r\n\r\n")
    local response = socket:receive("*a")
    socket:close()

    local status, head, body = (response or ""):match("^HTTP/1%.%d (%d%d%d)[^\r]*(\r\n.-)\r\n\r\n(.*)$")
    if not status then return end
    local fields, cookies = {}, {}
    for name, value in head:gmatch("\r\n([^:]+): ?([^\r]*)") do
        -- The node's value comes first.
        fields[name:lower()] = fields[name:lower()] or value
        -- An inherited cookie directive appends another Set-Cookie.
        if name:lower() == "set-cookie" and value:match("^[^=]*symbolon_") then cookies[#cookies + 1] = value end
    end
    -- Another server in a node's place, or an inherited error page, can also report success.
    if status:match("^2") and not fields["symbolon-result"] then return end
    return tonumber(status), fields, body, cookies
end

-- Sets txn.symbolon_allowed, or responds to the client. It is global, so that symbolon_auth.lua can call it.
function symbolon_authorize(txn, path)
    local status, fields, body, cookies = check(txn, path)
    if status == 200 then
        for _, name in ipairs(IDENTITY) do
            if fields[name] then txn.http:req_set_header(name, fields[name]) end
        end
        if not fields["authorization"] then txn.http:req_del_header("authorization") end
        txn.http:req_del_header("cookie")
        if fields["cookie"] then txn.http:req_set_header("cookie", fields["cookie"]) end
        txn:set_var("txn.symbolon_allowed", true)
    elseif status then
        local reply = txn:reply({ status = status, body = body })
        for _, name in ipairs(RELAYED) do
            if fields[name] then reply:add_header(name, fields[name]) end
        end
        for _, cookie in ipairs(cookies) do reply:add_header("set-cookie", cookie) end
        txn:done(reply)
    end
end

core.register_action("symbolon", { "http-req" }, symbolon_authorize, 1)
