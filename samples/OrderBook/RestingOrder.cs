namespace OrderBook;

/// <summary>The unfilled part of an order that rests on the book.</summary>
internal readonly record struct RestingOrder(ulong Id, ulong Quantity);
