namespace Mosaik.Collections;

/// <summary>Creates ranges of priorities, as in <c>PriorityRange.Below(25)</c>.</summary>
public static class PriorityRange
{
    /// <summary>Creates the range of priorities less than <paramref name="high"/>.</summary>
    /// <typeparam name="T">The type of the priorities.</typeparam>
    /// <param name="high">The exclusive upper bound.</param>
    /// <returns>The range.</returns>
    public static PriorityRange<T> Below<T>(T high) => new(low: default, includesLow: false, high, includesHigh: false);

    /// <summary>Creates the range of priorities less than or equal to <paramref name="high"/>.</summary>
    /// <typeparam name="T">The type of the priorities.</typeparam>
    /// <param name="high">The inclusive upper bound.</param>
    /// <returns>The range.</returns>
    public static PriorityRange<T> AtMost<T>(T high) => new(low: default, includesLow: false, high, includesHigh: true);

    /// <summary>Creates the range of priorities greater than <paramref name="low"/>.</summary>
    /// <typeparam name="T">The type of the priorities.</typeparam>
    /// <param name="low">The exclusive lower bound.</param>
    /// <returns>The range.</returns>
    public static PriorityRange<T> Above<T>(T low) => new(low, includesLow: false, high: default, includesHigh: false);

    /// <summary>Creates the range of priorities greater than or equal to <paramref name="low"/>.</summary>
    /// <typeparam name="T">The type of the priorities.</typeparam>
    /// <param name="low">The inclusive lower bound.</param>
    /// <returns>The range.</returns>
    public static PriorityRange<T> AtLeast<T>(T low) => new(low, includesLow: true, high: default, includesHigh: false);

    /// <summary>Creates the range of priorities from <paramref name="low"/> to <paramref name="high"/>.</summary>
    /// <typeparam name="T">The type of the priorities.</typeparam>
    /// <param name="low">The inclusive lower bound.</param>
    /// <param name="high">The upper bound.</param>
    /// <param name="inclusiveHigh">Whether the range includes <paramref name="high"/>. The default is false.</param>
    /// <returns>The range, which is empty if <paramref name="high"/> is less than <paramref name="low"/>.</returns>
    public static PriorityRange<T> Between<T>(T low, T high, bool inclusiveHigh = false) => new(low, includesLow: true, high, inclusiveHigh);

    /// <summary>Creates the range that contains all priorities.</summary>
    /// <typeparam name="T">The type of the priorities.</typeparam>
    /// <returns>The range.</returns>
    public static PriorityRange<T> All<T>() => default;
}
