namespace Mosaik.Collections.Persistent;

/// <summary>One difference between two trees: an item that is gone, new, or in the place of another.</summary>
/// <typeparam name="T">The items.</typeparam>
/// <param name="Before">What was there; null = nothing.</param>
/// <param name="After">What is there; null = nothing.</param>
internal readonly record struct TreeChange<T>(T? Before, T? After)
    where T : class
{
    /// <summary>One that is there.</summary>
    public T Either => After ?? Before!; // they differ
}
