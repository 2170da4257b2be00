namespace Mosaik.Waiting;

/// <summary>Thrown when an <see cref="Invariant"/> is violated. It indicates a bug in Mosaik, not a mistake by a caller or a peer.</summary>
internal sealed class InvariantException(string rule) : Exception(
    $"An internal invariant was violated, which indicates a bug in Mosaik: {rule}");
