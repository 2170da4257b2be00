namespace Mosaik.Primitives;

/// <summary>Fills in the lazy parts of an immutable tree, which any number of readers may reach at once. It never waits, and no result depends on the winner.</summary>
internal static class SharedSlot
{
    /// <summary>Stores a value atomically if the slot still has the expected one, so that all readers end up with the same instance.</summary>
    public static bool TryReplace<T>(ref T slot, T expected, T value)
        where T : class? => ReferenceEquals(Interlocked.CompareExchange(ref slot, value, expected), expected);
}
