using Mosaik.Collections;

namespace Mosaik.Simulation.Collections.Kinds;

/// <summary>One write, for both the real collection and the model.</summary>
/// <param name="Name">The description in failure messages.</param>
/// <param name="Submit">Submits the write to the collection.</param>
/// <param name="Apply">Applies the write to the model.</param>
internal sealed record Write(
    string Name, Func<CancellationToken, ValueTask<Revision>> Submit, Action<Content> Apply)
{
    /// <summary>When the write was submitted, by the ledger's logical clock.</summary>
    public long BeganAt { get; set; }

    /// <summary>When the write was acknowledged. Until then, it may still take effect.</summary>
    public long EndedAt { get; set; } = long.MaxValue;

    /// <summary>The write's log index, if it was acknowledged or inferred.</summary>
    public ulong? Revision { get; set; }

    /// <summary>Whether the write failed with a guarantee that it will never be applied.</summary>
    public bool IsRefused { get; set; }

    /// <inheritdoc/>
    public override string ToString() => $"{Name} ({(Revision is { } r ? $"revision {r}" : IsRefused ? "refused" : "open")})";
}
