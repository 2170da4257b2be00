using Mosaik.Groups;

namespace Mosaik.Orleans;

/// <summary>Settings of the table of members.</summary>
public sealed class MosaikClusteringOptions
{
    /// <summary>
    /// Whose majority keeps the table: <see cref="Safety.Majority(int)"/> or <see cref="Safety.Strict"/>, the same on all silos and clients.
    /// Null (the default): as many as <c>Mosaik:Replicas</c> says.
    /// </summary>
    public Safety? Safety { get; set; }

    /// <summary>How long a read or write waits for that majority before it throws <see cref="TimeoutException"/>; default 10 s.</summary>
    public TimeSpan Timeout { get; set; } = TimeSpan.FromSeconds(10);

    /// <summary>Whether the group that keeps the table counts for the readiness and liveness of the node. The default is true.</summary>
    public bool AffectsReadiness { get; set; } = true;

    /// <summary>The key of a node that <c>AddKeyedMosaik</c> has added; null (the default) = the node of <c>AddMosaik</c>.</summary>
    public string? NodeKey { get; set; }
}
