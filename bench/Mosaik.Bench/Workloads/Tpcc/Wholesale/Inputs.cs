namespace Mosaik.Bench.Workloads.Tpcc.Wholesale;

/// <summary>The random inputs of TPC-C (clauses 2.1.6 and 4.3.2).</summary>
internal static class Inputs
{
    private static readonly string[] Syllables = ["BAR", "OUGHT", "ABLE", "PRI", "PRES", "ESE", "ANTI", "CALLY", "ATION", "EING"];

    public static int Between(this Random random, int min, int max) => random.Next(min, max + 1);

    public static bool Percent(this Random random, int share) => random.Next(100) < share;

    /// <summary>Returns a non-uniform random number (NURand), which makes some items and customers popular.</summary>
    public static int Skewed(this Random random, int mask, int min, int max, int shift = 123) =>
        (((random.Between(0, mask) | random.Between(min, max)) + shift) % (max - min + 1)) + min;

    public static string Text(this Random random, int min, int max) => random.GetString("abcdefghijklmnopqrstuvwxyz0123456789", random.Between(min, max));

    public static string Digits(this Random random, int count) => random.GetString("0123456789", count);

    public static string LastName(int number) => Syllables[number / 100] + Syllables[number / 10 % 10] + Syllables[number % 10];
}
