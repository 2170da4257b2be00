using Mosaik.Primitives;

namespace Mosaik.Diagnostics;

/// <summary>The severity of a <see cref="Finding"/>. The numeric values are part of the wire format.</summary>
internal enum FindingLevel : byte
{
    /// <summary>The condition is worth knowing, but the network counts as healthy.</summary>
    Notice,

    /// <summary>The network works, with less redundancy or capacity.</summary>
    Degraded,

    /// <summary>A part of the network does not work.</summary>
    Unhealthy,
}

/// <summary>
/// A condition that a module has detected on this node. Every node of the network can read the texts, so they must not contain secrets or
/// application data.
/// </summary>
/// <param name="Code">A permanent name for the kind of condition, such as <c>backup-lag</c>. Metrics use it as a label.</param>
/// <param name="Level">The severity.</param>
/// <param name="Summary">
/// One sentence that states the condition. The summary identifies the finding over time and across nodes, so changing numbers belong in
/// <paramref name="Cause"/>.
/// </param>
/// <param name="Cause">The evidence and the cause.</param>
/// <param name="Impact">The consequences.</param>
/// <param name="Fix">The action that resolves the condition.</param>
internal sealed record Finding(string Code, FindingLevel Level, string Summary, string Cause, string Impact, string Fix)
{
    /// <summary>The affected group, collection or work queue, if there is one.</summary>
    public GroupId? Group { get; init; }
}
