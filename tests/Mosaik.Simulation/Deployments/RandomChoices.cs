using Mosaik.Quic;

namespace Mosaik.Simulation.Deployments;

/// <summary>Shorthands for drawing from a seeded random source.</summary>
internal static class RandomChoices
{
    public static T Pick<T>(this RandomSource random, params IReadOnlyList<T> choices) => choices[random.NextBelow(choices.Count)];

    public static bool OneIn(this RandomSource random, int count) => random.NextBelow(count) == 0;

    public static TimeSpan Milliseconds(this RandomSource random, int least, int most) =>
        TimeSpan.FromMilliseconds(least + random.NextBelow(most - least + 1));

    public static T[] Shuffled<T>(this RandomSource random, IEnumerable<T> items) => [.. items.OrderBy(_ => random.NextUInt64())];
}
