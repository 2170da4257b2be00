using System.Diagnostics;
using System.Diagnostics.CodeAnalysis;
using System.Runtime.CompilerServices;

namespace Mosaik.Waiting;

/// <summary>
/// Assertions about the internal state of protocol code. <see cref="Holds"/> is compiled only into Debug and Checked builds, which the
/// tests and the simulation use. <see cref="Always"/> is also in release builds.
/// </summary>
internal static class Invariant
{
    /// <summary>
    /// Checks a condition in all builds. Use it for cheap (O(1)) checks whose failure would corrupt data. The exception stops the affected
    /// Raft group or distributed lock.
    /// </summary>
    /// <exception cref="InvariantException">The condition is false.</exception>
    public static void Always([DoesNotReturnIf(false)] bool condition, string rule)
    {
        if (!condition)
            throw new InvariantException(rule);
    }

    /// <summary>Checks a condition in tests and in the simulation. A release build does not evaluate it.</summary>
    /// <exception cref="InvariantException">The condition is false.</exception>
    [Conditional("CHECKED")]
    public static void Holds(
        [DoesNotReturnIf(false)] bool condition, [CallerArgumentExpression(nameof(condition))] string rule = "")
    {
        if (!condition)
            throw new InvariantException(rule);
    }
}
