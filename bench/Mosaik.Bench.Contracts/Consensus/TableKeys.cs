using System.Globalization;

namespace Mosaik.Bench.Contracts.Consensus;

/// <summary>The keys of benchmarks T1 and T2, which are the same for Mosaik and etcd.</summary>
public static class TableKeys
{
    public const int Rows = 1_000_000, RangeRows = 100;

    public static string At(int row) => string.Create(CultureInfo.InvariantCulture, $"row/{row:D7}");

    public static (string From, string To) RandomRange()
    {
        var first = Random.Shared.Next(Rows - RangeRows);
        return (At(first), At(first + RangeRows));
    }

    /// <summary>Pairs of accounts. A caller takes a pair out of a queue for each transaction, so that no transaction conflicts.</summary>
    public static IEnumerable<(string One, string Other)> Pairs() => Enumerable.Range(0, 1024).Select(static i => ($"account/a{i:D4}", $"account/b{i:D4}"));
}
