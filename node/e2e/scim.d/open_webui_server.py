"""Runs Open WebUI's SCIM router and database without the rest of the app. Arguments: DATA_DIR PORT TOKEN."""

import asyncio
import os
import sys
from unittest.mock import AsyncMock

import uvicorn
from fastapi import FastAPI

DATA_DIR, PORT, TOKEN = sys.argv[1:]
PROVIDER = "oidc"


async def main() -> None:
    # Open WebUI reads its settings on import. With these, it contacts no other server and does not probe for Ollama.
    os.environ.update(CUSTOM_NAME="", OFFLINE_MODE="true", OLLAMA_BASE_URL=f"http://127.0.0.1:{PORT}", VECTOR_DB="none")
    os.environ.update(DATA_DIR=DATA_DIR, STATIC_DIR=f"{DATA_DIR}/static", FRONTEND_BUILD_DIR=f"{DATA_DIR}/frontend")
    os.environ.update(SCIM_AUTH_PROVIDER=PROVIDER, WEBUI_SECRET_KEY=TOKEN * 2)
    os.makedirs(f"{DATA_DIR}/frontend/static")
    # The router announces its changes to the rest of the app, which requires several gigabytes of packages.
    sys.modules["open_webui.events"] = AsyncMock()
    from open_webui.models.auths import Auths
    from open_webui.routers import scim

    async def sign_in(claims: dict[str, str]) -> None:
        """Stores an account as a first sign-in with OpenID Connect does, without any SCIM attributes."""
        await Auths.insert_new_auth(claims["email"], "", claims["name"], role="user", oauth={PROVIDER: {"sub": claims["sub"]}})

    app = FastAPI()
    app.state.ENABLE_SCIM, app.state.SCIM_TOKEN = True, TOKEN
    app.include_router(scim.router, prefix="/v2")
    app.add_api_route("/sign-in", sign_in, methods=["POST"])
    # Groups need an administrator as their owner.
    await Auths.insert_new_auth("owner@example.org", "", "Owner", role="admin")
    await uvicorn.Server(uvicorn.Config(app, host="127.0.0.1", port=int(PORT))).serve()


asyncio.run(main())
