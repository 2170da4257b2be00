namespace OrderBook;

public enum Side { Bid, Ask }

/// <summary>A limit order. Each trader numbers its orders from 1, so that a repeated order is recognized.</summary>
public sealed record Order(string Trader, int Number, Side Side, int Price, int Quantity);

/// <summary>A trade between two orders. The book numbers its fills from 1.</summary>
public sealed record Fill(int Number, string Buyer, string Seller, int Price, int Quantity);

/// <summary>The result of an order.</summary>
public sealed record Execution(Order Order, Fill[] Fills);

/// <summary>The numbers of executed orders and of fills, and the quantity that still rests in the book.</summary>
public sealed record Totals(int Orders, int Fills, int Resting);
