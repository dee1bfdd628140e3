"""The least that django-scim2's stock adapters require of a site's models."""

from django.contrib.auth.base_user import AbstractBaseUser
from django.db import models
from django_scim.models import AbstractSCIMGroupMixin, AbstractSCIMUserMixin


class Group(AbstractSCIMGroupMixin):  # type: ignore[misc]
    name = models.TextField(unique=True)


class User(AbstractSCIMUserMixin, AbstractBaseUser):  # type: ignore[misc]
    USERNAME_FIELD = "username"

    username = models.TextField(unique=True)
    first_name = models.TextField()
    last_name = models.TextField()
    email = models.TextField()
    is_active = models.BooleanField(default=True)
    date_joined = models.DateTimeField(auto_now_add=True)
    scim_groups = models.ManyToManyField(Group, related_name="user_set")
