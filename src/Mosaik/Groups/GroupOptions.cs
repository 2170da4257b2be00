using Mosaik.Discovery;
using Mosaik.Groups.Protocol;
using Mosaik.Networking;
using Mosaik.Primitives;

namespace Mosaik.Groups;

/// <summary>
/// Settings of one group on one node. Immutable; <c>with</c> makes a changed copy.
/// </summary>
/// <remarks>
/// <see cref="Consensus"/> (three of its values), <see cref="Safety"/>, <see cref="RepeatableCalls"/>, <see cref="AgreesOnTime"/> and
/// <see cref="Tickets"/> are part of the group's id, together with key and machine: members must agree on them. Everything else may differ per node.
/// </remarks>
public sealed record GroupOptions
{
    /// <summary>Timing.</summary>
    public ConsensusOptions Consensus { get; init; } = new();

    /// <summary>
    /// What is given up when members are unreachable. If it is not set: <see cref="Safety.Available"/>, or what
    /// <see cref="NetworkOptions.Replicas"/> says.
    /// </summary>
    [AffectsGroupId]
    public Safety Safety { get; init => (field, NamesSafety) = (value, new(true)); } = Safety.Available;

    /// <summary>Whether <see cref="Safety"/> was set.</summary>
    internal Uncompared<bool> NamesSafety { get; private init; }

    /// <summary>
    /// <see cref="Safety.Majority(int)"/>: whether this process votes; null = <see cref="GroupRole.Voter"/>. With
    /// <see cref="Safety.Strict"/> peers that it does not name are learners. Must not be set with <see cref="Safety.Available"/>.
    /// </summary>
    public GroupRole? Role { get; init; }

    /// <summary>
    /// <see cref="Safety.Majority(int)"/>: a voter that the leader has not been bonded with for so long is replaced, if
    /// another voter process is there; default 30 s, at least the election timeout. Infinite = only those that have
    /// left or were restarted are replaced.
    /// </summary>
    public TimeSpan VoterReplacementDelay { get; init; } = TimeSpan.FromSeconds(30);

    /// <summary>
    /// Validators that every member must satisfy, this node included; their order matters. Default none.
    /// </summary>
    [AffectsGroupId]
    public IReadOnlyList<ITicketValidator> Tickets { get; init; } = [];

    /// <summary>
    /// Whether the group is kept in <see cref="NetworkOptions.DataDirectory"/>; null (the default) = if there is one, true = it is an error
    /// if there is none.
    /// </summary>
    public bool? IsStored { get; init; }

    /// <summary>
    /// Whether this node takes part in beginning the group empty; default true. Set it to false in a system that has its data: a volume
    /// that was not mounted looks like a first start.
    /// </summary>
    public bool MayFound { get; init; } = true;

    /// <summary>
    /// Whether the group counts for <see cref="Network.CheckReadiness()"/> and the health checks of a host. The default is true.
    /// The first handle that this node opens decides.
    /// </summary>
    public bool AffectsReadiness { get; init; } = true;

    /// <summary>
    /// Whether this node may start the group empty although its name exists with another definition, in the data directory or on a peer.
    /// The default is false: the node suspends the group, fails its calls and names the difference. The other data is never changed.
    /// </summary>
    public bool AllowEmptyStart { get; init; }

    /// <summary>
    /// <see cref="Safety.Available"/> with a data directory: how long a restarted member waits for a majority of those that were there at
    /// its last write, before it leads without them; default 30 s, infinite = for ever. They may have newer data.
    /// </summary>
    public TimeSpan ReunionTimeout { get; init; } = TimeSpan.FromSeconds(30);

    /// <summary>
    /// What holds the log while the group runs; null = memory. Belongs to the group, which empties it at joining: entries alone, without
    /// term, vote and identity, are no memory to go on with. To keep a group use <see cref="NetworkOptions.DataDirectory"/>.
    /// </summary>
    public ILogStore? LogStore { get; init; }

    /// <summary>
    /// Whether entries are compared by their bytes, not only by their terms, when a log is verified; default true.
    /// False for commands whose encoding is not canonical (unordered maps encoded by Rust members).
    /// </summary>
    public bool VerifyEntryBytes { get; init; } = true;

    /// <summary>
    /// Largest encoded command in bytes; default 16 MiB. A larger one is refused at the call, and so is whatever does not fit into a
    /// message of 64 MiB.
    /// </summary>
    public int MaxCommandBytes { get; init; } = 16 * 1024 * 1024;

    /// <summary>
    /// How many bytes of commands one replication message takes; default 256 KiB. A caller's batch is never split.
    /// </summary>
    public int MaxBatchBytes { get; init; } = 256 * 1024;

    /// <summary>
    /// How many commands one replication message takes; default 4096. A caller's batch is never split.
    /// </summary>
    public int MaxBatchCommands { get; init; } = 4096;

    /// <summary>
    /// Whether weak queries are answered before this node has been online in the group, from the state it starts with: that
    /// of a restarted replica is empty. Default false: they wait until it is online, and fail if that takes longer than a
    /// lone node needs to lead.
    /// </summary>
    public bool AnswersBeforeOnline { get; init; }

    /// <summary>
    /// Whether a call can be repeated and is applied once
    /// (<see cref="Group{TCommand, TQuery, TResult}.ExecuteOnceAsync"/>); default false. All members must agree, and Rust nodes
    /// cannot take part.
    /// </summary>
    [AffectsGroupId]
    public bool RepeatableCalls { get; init; }

    /// <summary>
    /// Whether the machine is told a time with each command that is the same on all members (<see cref="ApplyContext.Time"/>); default
    /// false. All members must agree, and Rust nodes cannot take part.
    /// </summary>
    [AffectsGroupId]
    public bool AgreesOnTime { get; init; }

    /// <summary>
    /// How commands, queries and results are serialized if the state machine has no codec for them; null (the default) =
    /// <see cref="NetworkOptions.Format"/>. With any format except postcard, the format's name replaces the name of the state machine's
    /// class in the group's id.
    /// </summary>
    [AffectsGroupId]
    public DatumFormat? Format { get; init; }

    /// <summary>
    /// <see cref="Safety.Available"/>: whether this node executes again the commands that a partition has taken back, behind those of the
    /// part that goes on: in their order, and each once however many members had it. A machine that is <see cref="IReconsidering{TCommand}"/>
    /// has a say in each. Needs <see cref="RepeatableCalls"/>. Default false, for a command may do something else the second time.
    /// </summary>
    public bool ReexecuteLostCommands { get; init; }

    /// <summary>Bytes of entries that are buffered while catching up; default 64 MiB.</summary>
    public long MaxBufferedBytes { get; init; } = 64L * 1024 * 1024;

    /// <summary>
    /// How many commands of this node may be under way, which they are until they are committed, fed ones too; default
    /// 65,536. Above that, and above 8 MiB of them, further calls wait in order. A call that is larger than either goes
    /// alone.
    /// </summary>
    public int CommandQueueCapacity { get; init; } = 65_536;

    /// <summary>
    /// The options of one of <paramref name="count"/> equal replicas: <see cref="Safety.Majority(int)"/> with
    /// <see cref="GroupRole.Voter"/>.
    /// </summary>
    /// <param name="count">How many processes run; at least 1.</param>
    /// <returns>The options.</returns>
    public static GroupOptions Replicas(int count) => new() { Safety = Safety.Majority(count), Role = GroupRole.Voter };

    /// <summary>
    /// What people call the group, in up to 64 characters: in logs, metrics and <c>mosaik top</c>; null = as the type of its machine. It is no
    /// part of the group's id.
    /// </summary>
    public string? Name { get; init; }

    /// <summary>Set for a collection: its name, or null where this process knows only the id; and whether other nodes may learn it.</summary>
    internal (string? Name, bool IsTold)? Collection { get; init; }

    /// <summary>Whether <see cref="Name"/> identifies the group within its application, as in a .NET host.</summary>
    internal bool IsHosted { get; init; }

    /// <summary>For the simulation: a member that neither sends nor reads extensions, as one of Rust.</summary>
    internal bool IsPlain { get; init; }

    /// <summary>How long a leaving voter without a standby stays for members that would lose their quorum; null = it leaves at once.</summary>
    internal TimeSpan? QuorumHoldTime { get; init; }

    /// <summary>What the group is, for people who look at its folder; null = the type of its machine.</summary>
    internal string? Label { get; init; }

    /// <summary>For tests: how many calls of <see cref="RepeatableCalls"/> are remembered. All members must agree.</summary>
    internal int RememberedCalls { get; init; } = AppliedCalls.Capacity;

    /// <summary>What this process says of itself; null in profiles without roles.</summary>
    internal GroupRole? AnnouncedRole => Safety.Digest is null ? null : Role ?? GroupRole.Voter;

    /// <summary>Checks every value.</summary>
    /// <exception cref="MosaikConfigurationException">A value cannot work; <c>Property</c> names it.</exception>
    public void Validate()
    {
        OptionCheck.Name(Name, nameof(Name));
        OptionCheck.NotNull(Consensus);
        OptionCheck.NotNull(Safety);
        OptionCheck.NoNulls(Tickets);
        Consensus.Validate();
        Safety.Validate();
        ValidateRole();
        OptionCheck.Require(
            RepeatableCalls || !ReexecuteLostCommands, nameof(ReexecuteLostCommands), $"needs {nameof(RepeatableCalls)} = true, on all members");
        OptionCheck.Require(
            ReunionTimeout == Timeout.InfiniteTimeSpan || (ReunionTimeout >= TimeSpan.Zero && ReunionTimeout <= TimeSpan.FromDays(365)),
            nameof(ReunionTimeout),
            "must be between zero and a year, or infinite");
        OptionCheck.AtLeast(MaxCommandBytes, 1);
        OptionCheck.AtLeast(MaxBatchBytes, 1);
        OptionCheck.AtLeast(MaxBatchCommands, 1);
        OptionCheck.AtLeast(MaxBufferedBytes, 1);
        OptionCheck.AtLeast(CommandQueueCapacity, 1);
    }

    private void ValidateRole()
    {
        if (Safety.RosterSize > 0)
            OptionCheck.Require(Role is null or GroupRole.Voter or GroupRole.Learner, nameof(Role), "must be Voter or Learner");
        else
            OptionCheck.Require(Role is null, nameof(Role), "must not be set with this Safety");
        OptionCheck.Require(
            VoterReplacementDelay == Timeout.InfiniteTimeSpan || VoterReplacementDelay >= Consensus.ElectionTimeout,
            nameof(VoterReplacementDelay),
            "must be at least Consensus.ElectionTimeout");
    }
}
