namespace Mosaik.Workloads.Generation;

/// <summary>Seeded random choices. They use no code of the library, so that every release gets the same workload.</summary>
internal sealed class Choices(int seed)
{
    private ulong _state = (ulong)seed;

    /// <summary>Returns a number from 0 to below 1, with SplitMix64. The first outputs of <see cref="Random"/> correlate for consecutive seeds.</summary>
    public double Fraction()
    {
        var bits = _state += 0x9E3779B97F4A7C15;
        bits = (bits ^ (bits >> 30)) * 0xBF58476D1CE4E5B9;
        bits = (bits ^ (bits >> 27)) * 0x94D049BB133111EB;
        return ((bits ^ (bits >> 31)) >> 11) / (double)(1UL << 53);
    }

    public int Below(int limit) => (int)(Fraction() * limit);

    public bool Chance(double probability) => Fraction() < probability;

    /// <summary>Picks one of the options. A repeated option is more likely.</summary>
    public T Pick<T>(params ReadOnlySpan<T> options) => options[Below(options.Length)];

    public T Any<T>()
        where T : struct, Enum => Pick<T>(Enum.GetValues<T>());

    /// <summary>Creates an independent source, so that a new choice in one kind of traffic does not change the other kinds.</summary>
    public Choices Fork() => new(Below(int.MaxValue));
}
