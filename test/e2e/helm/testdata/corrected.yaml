files:
  mappings/order.blobl: root = "%v for %v".format(this.order, this.city.or("pickup"))
