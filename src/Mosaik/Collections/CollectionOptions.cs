using Mosaik.Discovery;
using Mosaik.Groups;
using Mosaik.Groups.Protocol.Calls;
using Mosaik.Networking;
using Mosaik.Primitives;

namespace Mosaik.Collections;

/// <summary>Settings of a collection on one node. Immutable; <c>with</c> makes a changed copy.</summary>
/// <remarks>
/// All members must agree on the options that are marked with <see cref="AffectsGroupIdAttribute"/>, except for the numbers of
/// <see cref="Safety.Majority(int)"/>. A node with other values is suspended, unless it sets <see cref="AllowEmptyStart"/>.
/// </remarks>
public sealed record CollectionOptions
{
    /// <summary>How members that are behind get the state.</summary>
    public SnapshotSyncOptions Sync { get; init; } = new();

    /// <summary>Validators that every member must satisfy, this node included; their order matters. Default none.</summary>
    [AffectsGroupId]
    public IReadOnlyList<ITicketValidator> Tickets { get; init; } = [];

    /// <summary>
    /// What members must know besides the name; null = nothing. Without it, any node that knows the name can join.
    /// </summary>
    [AffectsGroupId]
    public UniqueId? Secret { get; init; }

    /// <summary>
    /// What is given up when members are unreachable. If it is not set: <see cref="Safety.Available"/>, or what
    /// <see cref="NetworkOptions.Replicas"/> says.
    /// </summary>
    [AffectsGroupId]
    public Safety Safety { get; init => (field, NamesSafety) = (value, new(true)); } = Safety.Available;

    /// <summary>Whether <see cref="Safety"/> was set.</summary>
    internal Uncompared<bool> NamesSafety { get; private init; }

    /// <summary>
    /// How much this node wants to lead while it has a writer open; readers lead when no writer could. A program that only visits a
    /// collection to change something says <see cref="LeadershipPreference.Observer"/>: it writes, and can neither begin the
    /// collection nor divide it.
    /// </summary>
    public LeadershipPreference Preference { get; init; }

    /// <summary>
    /// Whether the collection is kept in <see cref="NetworkOptions.DataDirectory"/>; null (the default) = if there is one, true = it is an error
    /// if there is none.
    /// </summary>
    public bool? IsStored { get; init; }

    /// <summary>
    /// Whether this node takes part in beginning the collection empty; default true. Set it to false in a system that has its data: a volume
    /// that was not mounted looks like a first start.
    /// </summary>
    public bool MayFound { get; init; } = true;

    /// <summary>
    /// Whether the collection counts for <see cref="Network.CheckReadiness()"/> and the health checks of a host. The default is true.
    /// The first handle that this node opens decides.
    /// </summary>
    public bool AffectsReadiness { get; init; } = true;

    /// <summary>
    /// Whether this node may start the collection empty although its name exists with another definition, in the data directory or on a peer.
    /// The default is false: the node suspends the collection, fails its calls and names the difference. The other data is never changed.
    /// </summary>
    public bool AllowEmptyStart { get; init; }

    /// <summary>
    /// <see cref="Safety.Available"/> with a data directory: how long a restarted member waits for a majority of those that were there at
    /// its last write, before it leads without them; default 30 s, infinite = for ever. They may have newer data.
    /// </summary>
    public TimeSpan ReunionTimeout { get; init; } = TimeSpan.FromSeconds(30);

    /// <summary>
    /// How values are serialized; null (the default) = <see cref="NetworkOptions.Format"/>. Keys, priorities and the elements of a set always
    /// use postcard. The format's name is part of the collection's identity, so existing data cannot be opened with another format.
    /// </summary>
    [AffectsGroupId]
    public DatumFormat? Format { get; init; }

    /// <summary>Priority queues: what orders their priorities. Only <see cref="PriorityOrder.ByComparer"/> makes another collection.</summary>
    [AffectsGroupId]
    public PriorityOrder PriorityOrder { get; init; }

    /// <summary>Largest encoded write in bytes; default 16 MiB. A larger one is refused at the call.</summary>
    public int MaxCommandBytes { get; init; } = 16 * 1024 * 1024;

    /// <summary>
    /// How long a write waits for a leader, be it the first one or the next; default 15 s, zero = it fails at once. Meanwhile it is sent
    /// again if it is known to be lost, in its place among the writes of this node. It does not limit a write that moves.
    /// Unless it is longer than the default, a write fails at once when it is evident that too few replicas have opened the collection.
    /// <c>GetAsync</c> and <see cref="CollectionReader.CatchUpAsync"/> wait for a leader equally long.
    /// </summary>
    public TimeSpan WriteTimeout { get; init; } = Patience.Default;

    /// <summary>For tests and the simulation: a member that neither sends nor reads extensions, as one of Rust.</summary>
    internal bool IsPlain { get; init; }

    /// <summary>Checks every value.</summary>
    /// <exception cref="MosaikConfigurationException">A value cannot work; <c>Property</c> names it.</exception>
    public void Validate()
    {
        OptionCheck.NotNull(Sync);
        Sync.Validate();
        OptionCheck.AtLeast(MaxCommandBytes, 1);
        OptionCheck.Require(Enum.IsDefined(PriorityOrder), nameof(PriorityOrder), "must be ByMembers or ByComparer");
        OptionCheck.NotNegative(WriteTimeout);
        OptionCheck.Require(WriteTimeout <= TimeSpan.FromDays(1), nameof(WriteTimeout), "must be a day at most");
    }

    /// <summary>The settings, and of the secret only whether there is one.</summary>
    /// <returns>The text.</returns>
    public override string ToString() =>
        $"{nameof(CollectionOptions)} {{ Safety = {Safety}, Preference = {Preference}, Secret = {(Secret is null ? "none" : "(hidden)")}, "
        + $"Tickets = {Tickets?.Count ?? 0}, MaxCommandBytes = {MaxCommandBytes}, WriteTimeout = {WriteTimeout}, "
        + $"Format = {Format}, PriorityOrder = {PriorityOrder}, Sync = {Sync} }}";
}
