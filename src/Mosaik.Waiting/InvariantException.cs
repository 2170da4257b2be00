namespace Mosaik.Waiting;

/// <summary>A core is in a state that it must never be in: a fault of this code, not of a caller or a peer.</summary>
internal sealed class InvariantException(string rule) : Exception(
    $"An internal invariant was violated, which indicates a bug in Mosaik: {rule}");
