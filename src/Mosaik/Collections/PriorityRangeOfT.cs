using System.Runtime.InteropServices;
using Mosaik.Postcard;

namespace Mosaik.Collections;

/// <summary>
/// A range of priorities with optional lower and upper bounds. Create it with <see cref="PriorityRange"/>.
/// </summary>
/// <typeparam name="T">The type of the priorities.</typeparam>
[StructLayout(LayoutKind.Auto)]
public readonly record struct PriorityRange<T>
{
    internal PriorityRange(Optional<T> low, bool includesLow, Optional<T> high, bool includesHigh) =>
        (Low, IncludesLow, High, IncludesHigh) = (low, includesLow, high, includesHigh);

    /// <summary>Gets the lower bound, or no value if there is none.</summary>
    public Optional<T> Low { get; }

    /// <summary>Gets whether the range includes <see cref="Low"/>.</summary>
    public bool IncludesLow { get; }

    /// <summary>Gets the upper bound, or no value if there is none.</summary>
    public Optional<T> High { get; }

    /// <summary>Gets whether the range includes <see cref="High"/>.</summary>
    public bool IncludesHigh { get; }
}
