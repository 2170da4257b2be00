using System.Security.Cryptography;

namespace Mosaik.Bench.Contracts;

/// <summary>One of the three application processes of benchmark P1. The callers run only during a measurement.</summary>
public abstract class ApplicationReplica : INodeRole
{
    protected const int TableCount = 16, KeyCount = 16_000;

    private const int CallersPerReplica = 16;

    private static readonly string Text = Convert.ToBase64String(RandomNumberGenerator.GetBytes(720));

    public abstract Task<NodeReady> StartAsync(NodeStart start);

    public abstract ValueTask DisposeAsync();

    public async Task<MeasureResult> MeasureAsync(MeasureRequest measure)
    {
        ArgumentNullException.ThrowIfNull(measure);
        var parts = measure.Variant.Split(',');
        Func<Task> call = parts[0] switch
        {
            "write" => () => WriteAsync(0, new Row(Random.Shared.Next(KeyCount), Text)),
            "write-16-tables" => () => WriteAsync(Random.Shared.Next(TableCount), new Row(Random.Shared.Next(KeyCount / TableCount), Text)),
            "read" => () => ReadAsync(Random.Shared.Next(KeyCount)),
            "order" => () => PlaceAsync(Guid.CreateVersion7(), new Order(Guid.NewGuid(), Random.Shared.Next(KeyCount), Random.Shared.Next(KeyCount), DateTime.UtcNow)),
            "hot-row" => IncrementAsync,
            _ => throw new ArgumentOutOfRangeException(nameof(measure), measure.Variant, "unknown variant"),
        };
        var callers = parts[1] == "callers=3" ? 1 : CallersPerReplica;
        return await Callers.MeasureAsync(callers, measure, call);
    }

    protected abstract Task WriteAsync(int table, Row row);

    /// <summary>Reads and deserializes a row of the first table, with linearizable consistency.</summary>
    protected abstract Task<Row?> ReadAsync(int key);

    protected abstract Task IncrementAsync();

    /// <summary>Inserts an order, counts it for its customer and reduces the stock of its item, in one transaction.</summary>
    protected abstract Task PlaceAsync(Guid id, Order order);

    /// <summary>A value of about 1 KB as JSON.</summary>
    protected sealed record Row(int Key, string Text);

    /// <summary>A row with a unique index on its reference, and an index on its customer and time.</summary>
    protected sealed record Order(Guid Reference, int Customer, int Item, DateTime PlacedAt);
}
