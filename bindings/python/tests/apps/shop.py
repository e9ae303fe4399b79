"""A shop in Django with ATOMIC_REQUESTS. Its arguments: Redis, a key, the database, the sales."""

import json
import sys
from concurrent.futures import ThreadPoolExecutor

import django
from django.conf import settings
from django.db import connection, models
from django.http import HttpResponse
from django.test import Client
from django.urls import path

import tenure

BUYERS = 4

url, key, database, sales = sys.argv[1:]
settings.configure(
    ALLOWED_HOSTS=["testserver"],
    DATABASES={"default": json.loads(database) | {"ATOMIC_REQUESTS": True}},
    ROOT_URLCONF=__name__,
)
django.setup()
client = tenure.Client(url, prefix=key, ttl=600, node_limit=60, min_validity=10)


class Stock(models.Model):
    n = models.IntegerField()

    class Meta:
        app_label = "shop"
        db_table = "stock"


@client.locked("stock:{item}", wait=60)
def buy(request, item):
    tenure.current_guard().fence(connection)
    stock = Stock.objects.get(id=item)
    stock.n -= 1
    stock.save()
    return HttpResponse()


urlpatterns = [path("buy/<int:item>", buy)]


def shop(count):
    browser = Client()
    sold = sum(browser.post("/buy/1").status_code == 200 for _ in range(count))
    connection.close()
    return sold


with ThreadPoolExecutor(BUYERS) as pool:
    print("sold", sum(pool.map(shop, [int(sales) // BUYERS] * BUYERS)))

try:
    buy(None, 1)
except tenure.Invalid as error:
    print(error)
