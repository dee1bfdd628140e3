"""Runs a Django site with django-scim2's stock adapters. Arguments: DATA_DIR PORT TOKEN."""

import sys
from collections.abc import Callable
from types import SimpleNamespace
from typing import Any

import django
from django.conf import settings
from django.core.management import call_command
from django.urls import include, path

DATA_DIR, PORT, TOKEN = sys.argv[1:]


def authenticate(get_response: Callable[[Any], Any]) -> Callable[[Any], Any]:
    """django-scim2 leaves authentication to the site's middleware."""

    def middleware(request: Any) -> Any:
        request.user = SimpleNamespace(is_authenticated=request.headers.get("Authorization") == f"Bearer {TOKEN}")
        return get_response(request)

    return middleware


settings.configure(
    ALLOWED_HOSTS=["127.0.0.1"],
    AUTH_USER_MODEL="accounts.User",
    DATABASES={"default": {"ENGINE": "django.db.backends.sqlite3", "NAME": f"{DATA_DIR}/site.db", "OPTIONS": {"transaction_mode": "IMMEDIATE"}}},
    INSTALLED_APPS=["django.contrib.auth", "django.contrib.contenttypes", "django_scim", "accounts"],
    MIDDLEWARE=["__main__.authenticate"],
    ROOT_URLCONF="__main__",
    SCIM_SERVICE_PROVIDER={
        "AUTHENTICATION_SCHEMES": [{"type": "oauthbearertoken"}],
        "GROUP_MODEL": "accounts.models.Group",
        "NETLOC": f"127.0.0.1:{PORT}",
        "SCHEME": "http",
    },
    SECRET_KEY=TOKEN,
)
django.setup()
urlpatterns = [path("v2/", include("django_scim.urls"))]
call_command("migrate", "--run-syncdb", verbosity=0)
call_command("runserver", f"127.0.0.1:{PORT}", "--noreload", "--skip-checks")
