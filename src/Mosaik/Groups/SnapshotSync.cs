using Mosaik.Networking;
using Mosaik.Primitives;

namespace Mosaik.Groups;

/// <summary>
/// Catching up by the state itself, for machines that are <see cref="ISnapshotable"/>: the log is pruned, and only its end is
/// kept for members that were away for a short time.
/// </summary>
/// <remarks>
/// Part of the group's id, together with the machine's wire name: all members use it. Rust nodes do not know it. Committed
/// commands that have to be taken back are replaced by the leader's state.
/// </remarks>
public sealed record SnapshotSync : IStateSync
{
    private static readonly UniqueId Root = UniqueId.From("mosaik.net/groups/snapshot-sync/1");

    /// <summary>Snapshots of a machine.</summary>
    /// <param name="machine">The machine's type; its wire name is used (<see cref="WireNames"/>).</param>
    public SnapshotSync(Type machine)
    {
        ArgumentNullException.ThrowIfNull(machine);
        MachineName = WireNames.Of(machine);
    }

    /// <summary>
    /// How many commands are kept for members that were away for a short time; default 100,000. May differ from node to node.
    /// </summary>
    public int RetainedCommands { get; init; } = 100_000;

    /// <summary>How many bytes of them; default 64 MiB. May differ from node to node.</summary>
    public long RetainedBytes { get; init; } = 64L * 1024 * 1024;

    /// <inheritdoc/>
    public UniqueId Signature => Root.Derive(MachineName);

    /// <summary>The name of the state machine in the signature.</summary>
    internal string MachineName { get; init; }

    /// <summary>Checks every value.</summary>
    /// <exception cref="MosaikConfigurationException">A value cannot work; <c>Property</c> names it.</exception>
    public void Validate()
    {
        OptionCheck.AtLeast(RetainedCommands, 1);
        OptionCheck.AtLeast(RetainedBytes, 1);
    }
}
