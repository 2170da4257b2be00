using Mosaik.Collections;

namespace Mosaik.Bench.Workloads.Tpcc.Wholesale;

/// <summary>Writes the initial rows of TPC-C (clause 4.3.3).</summary>
internal sealed class Population(Company db, Scale scale, DateTime now)
{
    private const int RowsPerTransaction = 2000;

    private readonly Random _random = new(7);
    private long _historyId;

    public async Task LoadAsync()
    {
        foreach (var batch in CreateRows().Chunk(RowsPerTransaction))
            await db.TransactAsync(t => Array.ForEach(batch, write => write(t)));
    }

    private static Action<DatabaseTransaction> Row<TKey, TValue>(Table<TKey, TValue> table, TKey key, TValue value)
        where TKey : notnull => t => t.Set(table, key, value);

    private IEnumerable<Action<DatabaseTransaction>> CreateRows()
    {
        for (var i = 1; i <= scale.Items; i++)
            yield return Row(db.Items, i, new Item(_random.Between(1, 10_000), _random.Text(14, 24), _random.Between(100, 10_000) * 0.01m, CreateData()));
        foreach (var row in Enumerable.Range(1, scale.Warehouses).SelectMany(CreateWarehouse))
            yield return row;
    }

    private IEnumerable<Action<DatabaseTransaction>> CreateWarehouse(int w)
    {
        yield return Row(db.Warehouses, w, new Warehouse(_random.Text(6, 10), CreateAddress(), _random.Between(0, 2000) * 0.0001m, 100.00m * scale.Customers));
        for (var i = 1; i <= scale.Items; i++)
        {
            string[] districtInfo = [.. Enumerable.Range(0, Scale.Districts).Select(_ => _random.Text(24, 24))];
            yield return Row(db.Stock, (w, i), new Stock(_random.Between(10, 100), districtInfo, Ytd: 0, OrderCount: 0, RemoteCount: 0, CreateData()));
        }

        foreach (var row in Enumerable.Range(1, Scale.Districts).SelectMany(d => CreateDistrict(w, d)))
            yield return row;
    }

    private IEnumerable<Action<DatabaseTransaction>> CreateDistrict(int w, int d)
    {
        var count = scale.Customers;
        yield return Row(db.Districts, (w, d), new District(_random.Text(6, 10), CreateAddress(), _random.Between(0, 2000) * 0.0001m, 10.00m * count, count + 1));
        for (var c = 1; c <= count; c++)
        {
            var last = Inputs.LastName(c <= scale.LastNames ? c - 1 : _random.Skewed(255, 0, scale.LastNames - 1, shift: 50));
            yield return Row(db.Customers, (w, d, c), new Customer(
                w, d, _random.Text(8, 16), "OE", last, CreateAddress(), _random.Digits(16), now, _random.Percent(10) ? "BC" : "GC", 50_000.00m,
                _random.Between(0, 5000) * 0.0001m, Balance: -10.00m, YtdPayment: 10.00m, PaymentCount: 1, DeliveryCount: 0, _random.Text(300, 500)));
            yield return Row(db.History, ++_historyId, new History(w, d, c, w, d, now, 10.00m, _random.Text(12, 24)));
        }

        var buyers = Enumerable.Range(1, count).ToArray();
        _random.Shuffle(buyers);
        for (var o = 1; o <= count; o++)
        {
            var (isDelivered, lines) = (o <= scale.DeliveredOrders, _random.Between(5, 15));
            yield return Row(db.Orders, (w, d, o), new Order(w, d, buyers[o - 1], now, isDelivered ? _random.Between(1, 10) : null, lines, AllLocal: true));
            if (!isDelivered)
                yield return Row(db.NewOrders, (w, d, o), true);
            for (var number = 1; number <= lines; number++)
            {
                yield return Row(db.OrderLines, (w, d, o, number), new OrderLine(
                    _random.Between(1, scale.Items), w, isDelivered ? now : null, 5, isDelivered ? 0.00m : _random.Between(1, 999_999) * 0.01m, _random.Text(24, 24)));
            }
        }
    }

    private Address CreateAddress() => new(_random.Text(10, 20), _random.Text(10, 20), _random.Text(10, 20), _random.Text(2, 2), _random.Digits(4) + "11111");

    private string CreateData() => _random.Percent(10) ? _random.Text(18, 42).Insert(_random.Next(18), "ORIGINAL") : _random.Text(26, 50);
}
