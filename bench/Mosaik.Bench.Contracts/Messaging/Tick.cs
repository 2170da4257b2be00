namespace Mosaik.Bench.Contracts.Messaging;

/// <summary>The small record of benchmarks S1, S8 and U1. It has about 90 bytes as JSON.</summary>
public sealed record Tick(string Symbol, long Sequence, decimal Price, int Size, DateTime Time)
{
    /// <summary>Creates a tick whose symbol differs for each <paramref name="key"/>.</summary>
    public static Tick Create(int key) => new($"S{key:D3}", 17, 187.25m, 300, new DateTime(2027, 1, 5, 9, 30, 0, DateTimeKind.Utc));
}
