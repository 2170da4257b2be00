using System.Security.Cryptography;

namespace Mosaik.Bench.Contracts;

/// <summary>One process of benchmark L1. Its share of 48 callers overwrites random rows of 1 KB in a database on this machine.</summary>
/// <remarks>The processes of a system share a temporary home directory, which holds the database.</remarks>
public abstract class LocalWriters : INodeRole
{
    private const int CallerCount = 48, KeyCount = 16_000;

    private static readonly string Text = Convert.ToBase64String(RandomNumberGenerator.GetBytes(720));

    private int _callers;

    public async Task<NodeReady> StartAsync(NodeStart start)
    {
        ArgumentNullException.ThrowIfNull(start);
        _callers = CallerCount / start.Key.Split(' ').Length;
        await OpenAsync();
        return new NodeReady(start.Address, "");
    }

    public Task<MeasureResult> MeasureAsync(MeasureRequest measure) =>
        Callers.MeasureAsync(_callers, measure, () => WriteAsync(new Row(Random.Shared.Next(KeyCount), Text)));

    public abstract ValueTask DisposeAsync();

    protected abstract Task OpenAsync();

    /// <summary>Completes when the row has been flushed to the disk.</summary>
    protected abstract Task WriteAsync(Row row);

    /// <summary>A value of about 1 KB as JSON.</summary>
    protected sealed record Row(int Key, string Text);
}
