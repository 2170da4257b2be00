namespace Mosaik.Primitives;

/// <summary>The functions of <see cref="Math"/> that <see cref="TimeSpan"/> lacks.</summary>
internal static class TimeMath
{
    public static TimeSpan Min(TimeSpan x, TimeSpan y) => x < y ? x : y;

    public static TimeSpan Max(TimeSpan x, TimeSpan y) => x > y ? x : y;
}
