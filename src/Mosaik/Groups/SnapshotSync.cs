using Mosaik.Networking;
using Mosaik.Primitives;

namespace Mosaik.Groups;

/// <summary>
/// Lets new and lagging members catch up from a snapshot of an <see cref="ISnapshotable"/> state machine. The log is
/// compacted, and only recent entries are retained for members that were briefly disconnected.
/// </summary>
/// <remarks>
/// The use of snapshots and the state machine's wire name are part of the group id, so all members must use this catch-up method. Rust
/// nodes do not support it. A member whose committed commands must be rolled back loads the leader's snapshot instead of replaying the log.
/// </remarks>
public sealed record SnapshotSync : IStateSync
{
    private static readonly UniqueId BaseSignature = UniqueId.From("mosaik.net/groups/snapshot-sync/1");

    /// <summary>Creates the snapshot options for a state machine type.</summary>
    /// <param name="machine">
    /// The state machine's type. Its wire name (<see cref="WireNames"/>) becomes part of the group id.
    /// </param>
    public SnapshotSync(Type machine)
    {
        ArgumentNullException.ThrowIfNull(machine);
        MachineName = WireNames.Of(machine);
    }

    /// <summary>
    /// The number of recent commands to retain for members that were briefly disconnected. The default is 100,000. The
    /// value may differ between nodes.
    /// </summary>
    public int RetainedCommands { get; init; } = 100_000;

    /// <summary>
    /// The maximum total size of the retained commands in bytes. The default is 64 MiB. The value may differ between
    /// nodes.
    /// </summary>
    public long RetainedBytes { get; init; } = 64L * 1024 * 1024;

    /// <inheritdoc/>
    public UniqueId Signature => BaseSignature.Derive(MachineName);

    /// <summary>The state machine's name, which is hashed into the configuration fingerprint (<see cref="Signature"/>).</summary>
    internal string MachineName { get; init; }

    /// <summary>Validates the options.</summary>
    /// <exception cref="MosaikConfigurationException">An option is invalid. <c>Property</c> has its name.</exception>
    public void Validate()
    {
        OptionCheck.RequireAtLeast(RetainedCommands, 1);
        OptionCheck.RequireAtLeast(RetainedBytes, 1);
    }
}
