using System.Text;
using Mosaik.Discovery;
using Mosaik.Networking;
using Mosaik.Primitives;

namespace Mosaik.Groups;

/// <summary>
/// The options common to all Raft-based features: groups, collections, tables, work queues, locks, rate limits and the Orleans providers.
/// If a node opens the same group more than once, the options from the first call apply.
/// </summary>
/// <remarks>
/// All members must agree on the options marked <c>[AffectsGroupId]</c>, because different values identify different groups. Only the voter
/// and member counts of <c>Safety.Majority</c> can be changed later.
/// </remarks>
public record ReplicationOptions
{
    /// <summary>
    /// The safety mode: whether the group favors availability or consistency in a network partition. The default is derived from
    /// <see cref="NetworkOptions.Replicas"/>. Without it, a node on one machine uses a single voter, and a Rust-compatible node uses <see cref="Safety.Available"/>.
    /// </summary>
    [AffectsGroupId]
    public Safety Safety { get; init; } = Safety.Unspecified;

    /// <summary>
    /// Whether this node may vote under <see cref="Safety.Majority(int)"/>. Null (the default) means <see cref="GroupRole.Voter"/>. Use
    /// <see cref="GroupRole.Learner"/> for a service that has no persistent volume or may be scaled to zero; it can still write. Under
    /// <see cref="Safety.Strict"/>, nodes that are not listed as voters are learners. This option must not be set with <see cref="Safety.Available"/>.
    /// Only a work queue accepts <see cref="GroupRole.Client"/>.
    /// </summary>
    public GroupRole? Role { get; init; }

    /// <summary>
    /// A shared secret that nodes must know to join. If null (the default), any node in the network that knows the name can join. Do not
    /// set this option for a group that is joined with an explicit <see cref="GroupKey"/>.
    /// </summary>
    [AffectsGroupId]
    public UniqueId? Secret { get; init; }

    /// <summary>
    /// The ticket validators that every member must satisfy, including this node. All members must list them in the same order. The default is none.
    /// </summary>
    [AffectsGroupId]
    public IReadOnlyList<ITicketValidator> Tickets { get; init; } = [];

    /// <summary>
    /// Whether the data is persisted in <see cref="NetworkOptions.DataDirectory"/>. Null (the default) persists it if the node has a data
    /// directory, true requires a data directory, and false keeps the data in memory only.
    /// </summary>
    public bool? IsStored { get; init; }

    /// <summary>
    /// Whether this node may bootstrap a new, empty group. The default is true. Set it to false once the system holds data, so that a missing
    /// volume is not mistaken for a first start.
    /// </summary>
    public bool AllowBootstrap { get; init; } = true;

    /// <summary>
    /// Whether this node may start a new, empty group when a group with the same name but a different configuration already exists in the
    /// data directory or on a peer. The default is false: the node suspends the group, fails calls to it and reports the difference. The
    /// existing data is never changed. The option also declares that related data, such as that of another tenant or of a name that
    /// the release has dropped, is not this group's. The node then neither reports that data nor refuses to start beside it.
    /// </summary>
    public bool AllowEmptyStart { get; init; }

    /// <summary>Whether the group is included in <see cref="Network.CheckReadiness()"/> and in the .NET host's health checks. The default is true.</summary>
    public bool AffectsReadiness { get; init; } = true;

    /// <summary>
    /// How long the leader may be silent before this node starts an election. It must be longer than 500 ms and at most 30 s, and may differ
    /// between nodes. If null (the default), <see cref="GroupsOptions.ElectionTimeout"/> applies.
    /// </summary>
    public TimeSpan? ElectionTimeout { get; init; }

    /// <summary>
    /// How long a voter delays its shutdown when no standby member can replace it and the remaining members would lose their quorum. The
    /// delay is also limited by the node's shutdown timeout, unless <see cref="NetworkOptions.QuorumHoldTime"/> is set. If null (the default),
    /// that setting of the node applies.
    /// </summary>
    public TimeSpan? QuorumHoldTime { get; init; }

    /// <summary>The safety mode, or null if the node's default applies.</summary>
    internal Safety? ExplicitSafety
    {
        get => IsSafetySet ? Safety : null;
        init => Safety = value ?? Safety.Unspecified;
    }

    internal bool IsSafetySet => !ReferenceEquals(Safety, Safety.Unspecified);

    /// <summary>
    /// The fix to suggest in the error message for a configuration conflict, in cases where <see cref="AllowEmptyStart"/> does not apply.
    /// Null selects the default text.
    /// </summary>
    internal string? ConflictFix { get; init; }

    /// <summary>For tests and the simulation: the member neither sends nor reads .NET extensions, like a Rust node.</summary>
    internal bool DisablesExtensions { get; init; }

    internal void ThrowIfClient() => OptionCheck.Require(
        Role != GroupRole.Client, nameof(Role),
        "must be Voter or Learner, because only a work queue has clients. To use other data without a replica, call a function that the members serve");

    /// <summary>Formats the main options for <see cref="ToString"/>, with the secret redacted.</summary>
    /// <param name="builder">Receives the text.</param>
    /// <returns>True.</returns>
    protected virtual bool PrintMembers(StringBuilder builder)
    {
        ArgumentNullException.ThrowIfNull(builder);
        builder.Append(null, $"Safety = {Safety}, Role = {Role}, Secret = {(Secret is null ? "none" : "(hidden)")}, Tickets = {Tickets?.Count}, IsStored = {IsStored}");
        return true;
    }
}
