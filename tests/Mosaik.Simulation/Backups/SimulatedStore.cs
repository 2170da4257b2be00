using System.Runtime.CompilerServices;
using Mosaik.Backups.Driver;
using Mosaik.Quic;

namespace Mosaik.Simulation.Backups;

/// <summary>An object store in memory that delays, duplicates and fails requests, and applies requests after their caller has given up.</summary>
internal sealed class SimulatedStore(TimeProvider time, RandomSource random) : BackupStore
{
    private const int PageSize = 20;

    public SortedDictionary<string, byte[]> Objects { get; init; } = new(StringComparer.Ordinal);

    /// <summary>The share of the requests that suffer a fault.</summary>
    public double FaultRate { get; set; }

    public int MaxLatencyMs { get; set; }

    /// <summary>Makes the requests for the accepted names fail without any effect.</summary>
    public Func<string, bool> IsDown { get; set; } = static _ => false;

    /// <summary>Returns a task that delays the read of a name.</summary>
    public Func<string, Task> BeforeRead { get; set; } = static _ => Task.CompletedTask;

    public bool RejectsWrites { get; set; }

    public bool RejectsDeletions { get; set; }

    public bool IgnoresConditions { get; set; }

    public int Requests { get; private set; }

    public int Writes { get; private set; }

    public int Deletions { get; private set; }

    public void EnableVersioning() => IsVersioned = true;

    /// <summary>Returns a store without faults that has the current objects.</summary>
    public SimulatedStore Copy() => new(time, random) { Objects = new(Objects, StringComparer.Ordinal) };

    public override Task<bool> TryCreateAsync(string name, ReadOnlyMemory<byte> content, CancellationToken cancellationToken)
    {
        Writes++;
        var bytes = content.ToArray();
        return RunAsync(name, () => RejectsWrites ? throw new UnauthorizedAccessException() : Objects.TryAdd(name, bytes) || IgnoresConditions);
    }

    public override async Task<byte[]?> ReadAsync(string name, CancellationToken cancellationToken)
    {
        await BeforeRead(name);
        return await RunAsync(name, () => Objects.GetValueOrDefault(name)?.ToArray());
    }

    public override async IAsyncEnumerable<StoredObject> ListAsync(string prefix, [EnumeratorCancellation] CancellationToken cancellationToken)
    {
        for (var after = ""; after is not null;)
        {
            var page = await RunAsync(prefix, () => Objects
                .Where(item => item.Key.StartsWith(prefix, StringComparison.Ordinal) && string.CompareOrdinal(item.Key, after) > 0)
                .Take(PageSize).Select(static item => new StoredObject(item.Key, item.Value.Length)).ToList());
            foreach (var item in page)
                yield return item;
            after = page.Count == PageSize ? page[^1].Name : null;
        }
    }

    public override Task DeleteAsync(string name, CancellationToken cancellationToken)
    {
        Deletions++;
        return RunAsync(name, () => RejectsDeletions ? throw new UnauthorizedAccessException() : Objects.Remove(name));
    }

    public override void Dispose()
    {
        // The store outlives the nodes.
    }

    private async Task<T> RunAsync<T>(string name, Func<T> request)
    {
        Requests++;
        await Task.Delay(TimeSpan.FromMilliseconds(random.NextBelow(MaxLatencyMs + 1)), time);
        if (IsDown(name))
            throw new IOException("The store is down.");
        switch (random.NextDouble() < FaultRate ? random.NextBelow(16) : -1)
        {
            case < 0:
                return request();
            case 0:
                return await ApplyLaterAsync(request);
            case < 3:
                throw new IOException("The request was lost.");
            case < 6:
                request();
                throw new IOException("The response was lost.");
            case < 8:
                request(); // the SDK retries, and finds the result of its first attempt
                return request();
            case < 12:
                _ = ApplyLaterAsync(request);
                throw new TimeoutException();
            default:
                _ = ApplyLaterAsync(request);
                return request();
        }
    }

    private async Task<T> ApplyLaterAsync<T>(Func<T> request)
    {
        await Task.Delay(TimeSpan.FromMilliseconds(random.NextBelow(25_000)), time);
        return request();
    }
}
