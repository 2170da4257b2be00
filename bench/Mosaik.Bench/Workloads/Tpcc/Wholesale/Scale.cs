namespace Mosaik.Bench.Workloads.Tpcc.Wholesale;

/// <summary>The size of the only warehouse.</summary>
/// <param name="Divisor">Divides the numbers of items, customers and orders that TPC-C prescribes.</param>
internal sealed record Scale(int Divisor)
{
    public const int WarehouseId = 1, Districts = 10;

    public int Items => 100_000 / Divisor;

    /// <summary>The number of customers in each district, which also starts with this many orders.</summary>
    public int Customers => 3000 / Divisor;

    public int LastNames => Customers / 3;

    public int DeliveredOrders => Customers * 7 / 10;
}
