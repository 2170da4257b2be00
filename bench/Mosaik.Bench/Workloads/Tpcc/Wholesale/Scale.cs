namespace Mosaik.Bench.Workloads.Tpcc.Wholesale;

/// <summary>The size of the company.</summary>
/// <param name="Divisor">Divides the numbers of items, customers and orders that TPC-C prescribes.</param>
/// <param name="Warehouses">The number of warehouses.</param>
internal sealed record Scale(int Divisor, int Warehouses = 1)
{
    public const int Districts = 10;

    public int Items => 100_000 / Divisor;

    /// <summary>The number of customers in each district, which also starts with this many orders.</summary>
    public int Customers => 3000 / Divisor;

    public int LastNames => Customers / 3;

    public int DeliveredOrders => Customers * 7 / 10;
}
