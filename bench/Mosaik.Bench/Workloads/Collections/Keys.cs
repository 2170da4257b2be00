namespace Mosaik.Bench.Workloads.Collections;

/// <summary>Generates the keys for all compared collections: distinct, unordered and as long as typical ids.</summary>
internal static class Keys
{
    private const ulong OddMultiplier = 0x9e3779b97f4a7c15;

    /// <summary>The number of entries in a batch write.</summary>
    public const int BatchSize = 1000;

    public static ulong At(ulong index) => index * OddMultiplier;
}
