namespace Mosaik.Primitives;

/// <summary>Min and Max functions for <see cref="TimeSpan"/>, which <see cref="Math"/> does not provide.</summary>
internal static class TimeMath
{
    public static TimeSpan Min(TimeSpan x, TimeSpan y) => x < y ? x : y;

    public static TimeSpan Max(TimeSpan x, TimeSpan y) => x > y ? x : y;
}
