-- The action that protects a backend. Its argument lists the backend's host names, separated by commas.
local CHECK_PATH = "<<check>>"
local IS_BEHIND_TUNNEL = <<is_behind_tunnel>>

local function is_named(host, names)
    local wanted = host:lower():gsub(":%d+$", "")
    for name in names:lower():gmatch("[^, ]+") do
        if name == wanted then return true end
    end
    return false
end

core.register_action("symbolon-protect", { "http-req" }, function(txn, names)
    -- The host selects the access rule, and a default_backend also receives the hosts of other apps.
    local host = txn.sf:req_fhdr("host")
    if not is_named(host, names) then
        local headers = { ["content-type"] = { "text/plain" } }
        return txn:done(txn:reply({ status = 403, headers = headers, body = "Access is denied (unnamed_host).\n" }))
    end

    -- An upgrade to HTTP/2 would carry further requests past the check.
    local is_websocket = txn.sf:req_fhdr_cnt("upgrade") == "1" and txn.sf:req_fhdr("upgrade"):lower() == "websocket"
    if not is_websocket then txn.http:req_del_header("upgrade") end

    local is_https = IS_BEHIND_TUNNEL or txn.sf:ssl_fc() == "1"
    txn.http:req_set_header("x-forwarded-proto", is_https and "https" or "http")
    txn.http:req_set_header("x-forwarded-host", host)
    if not IS_BEHIND_TUNNEL then txn.http:req_del_header("x-forwarded-for") end
    txn.http:req_add_header("x-forwarded-for", txn.sf:src())

    symbolon_authorize(txn, CHECK_PATH)
end, 1)
