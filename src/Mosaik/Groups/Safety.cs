using System.Buffers.Binary;
using System.Collections.Immutable;
using System.ComponentModel;
using Mosaik.Groups.Driver.Definitions;
using Mosaik.Networking;
using Mosaik.Primitives;

namespace Mosaik.Groups;

/// <summary>
/// The safety mode of a group: whether the group gives up consistency or availability when members are unreachable. A group's id is derived
/// from the mode that the group was bootstrapped with. The voter and member counts of <see cref="Majority(int)"/> can be changed later,
/// and the group then keeps its id.
/// </summary>
[TypeConverter(typeof(SafetyConverter))]
public abstract record Safety
{
    private static readonly byte[] DigestLabel = "mosaik.net/groups/safety/1"u8.ToArray();

    private Safety()
    {
    }

    /// <summary>
    /// Gets the mode that favors availability: every side of a network partition accepts writes, even a single node.
    /// When the partition heals, all members converge, and each rolled-back write is reported. Acknowledged writes can
    /// be lost. This mode is compatible with Rust nodes.
    /// </summary>
    public static Safety Available { get; } = new AvailableProfile();

    /// <summary>
    /// The value of an option that was never set. The value equals <see cref="Available"/> but is another instance, so the option stays
    /// unset when the .NET configuration binder reads the option and assigns the same value back.
    /// </summary>
    internal static Safety Unspecified { get; } = new AvailableProfile();

    /// <summary>The mode of the groups in the machine directory. The member count separates their ids from those of a node with one replica.</summary>
    internal static Safety ThisMachine { get; } = new MajorityProfile(size: 1, members: 1);

    /// <summary>
    /// The default of a node without <c>Replicas</c>. The value equals <see cref="Available"/> but is another instance, because only an
    /// application's own choice of that mode exempts an object from the node's rules.
    /// </summary>
    internal static Safety Fallback { get; } = new AvailableProfile();

    /// <summary>The digest that is part of the group id; null for <see cref="Available"/>.</summary>
    internal abstract UniqueId? Digest { get; }

    /// <summary>The number of voters, or 0 if the mode has no voter set.</summary>
    internal virtual int VoterCount => 0;

    /// <summary>The mode as it is written in the configuration.</summary>
    internal abstract string SettingValue { get; }

    /// <summary>
    /// Creates the mode that favors consistency. An acknowledged write survives while a majority of the
    /// <paramref name="size"/> voters retains its state. Strong queries are linearizable, and writes fail without a
    /// quorum. The group is bootstrapped when <paramref name="size"/> members have opened it; any further members are
    /// standby voters.
    /// </summary>
    /// <param name="size">The number of voters; at least 1.</param>
    /// <returns>The safety mode.</returns>
    public static Safety Majority(int size) => new MajorityProfile(size, members: null);

    /// <summary>
    /// Creates a <see cref="Majority(int)"/> mode for deployments that start with many more members than voters. The group is bootstrapped
    /// when more than half of <paramref name="members"/>, and at least <paramref name="size"/>, have opened it. This prevents two separate
    /// groups from forming even if the network is partitioned at startup.
    /// </summary>
    /// <param name="size">The number of voters; at least 1.</param>
    /// <param name="members">
    /// The maximum number of voter-eligible members that run at the same time. It must be at least <paramref name="size"/>.
    /// </param>
    /// <returns>The safety mode.</returns>
    public static Safety Majority(int size, int members) => new MajorityProfile(size, members);

    /// <summary>
    /// Creates a mode like <see cref="Majority(int)"/> with a fixed set of voters, each of which needs a data
    /// directory. The group is bootstrapped when all of them are connected. All other members are learners.
    /// </summary>
    /// <param name="voters">The ids of the voters.</param>
    /// <returns>The safety mode.</returns>
    public static Safety Strict(params IEnumerable<PeerId> voters) => new StrictProfile([.. voters]);

    /// <summary>
    /// Returns the mode for the given counts. If <paramref name="voters"/> is 0, the mode is <see cref="Available"/>. If
    /// <paramref name="members"/> is 0, the default member limit applies.
    /// </summary>
    internal static Safety FromCounts(int voters, int members) => voters == 0 ? Available : new MajorityProfile(voters, members == 0 ? null : members);

    /// <summary>
    /// Parses the format of <see cref="SettingValue"/>. Returns null for invalid text and for <see cref="Strict"/>, which this method does not
    /// support.
    /// </summary>
    internal static Safety? TryParse(string text) => text.Split(':') switch
    {
        ["Available"] => Available,
        ["Majority", var size] when int.TryParse(size, provider: null, out var voters) => FromCounts(voters, members: 0),
        ["Majority", var size, var maxMembers] when int.TryParse(size, provider: null, out var voters)
            && int.TryParse(maxMembers, provider: null, out var members) => FromCounts(voters, members),
        _ => null,
    };

    internal virtual bool AllowsVoter(PeerId peer) => true;

    /// <exception cref="MosaikConfigurationException">A parameter is invalid.</exception>
    internal virtual void Validate()
    {
    }

    /// <summary>
    /// Hashes the parameters that all members must agree on. The mode tag is 1 for Majority and 2 for Strict, and the pre-vote flag is a
    /// fixed value for each mode.
    /// </summary>
    private static UniqueId ComputeDigest(byte modeTag, int size, byte preVote, IEnumerable<PeerId> voters)
    {
        var bytes = new List<byte>(DigestLabel) { modeTag };
        Span<byte> count = stackalloc byte[sizeof(uint)];
        BinaryPrimitives.WriteUInt32LittleEndian(count, (uint)size);
        bytes.AddRange(count);
        bytes.Add(preVote);
        bytes.Add(0); // the lease flag, always 0 because leases are not implemented
        foreach (var voter in voters)
            bytes.AddRange(voter.AsSpan());
        return UniqueId.Hash(bytes.ToArray());
    }

    /// <summary>The safety mode that <see cref="Safety.Available"/> returns.</summary>
    public sealed record AvailableProfile : Safety
    {
        internal AvailableProfile()
        {
        }

        internal override UniqueId? Digest => null;

        internal override string SettingValue => "Available";
    }

    /// <summary>The safety mode that <see cref="Safety.Majority(int)"/> creates.</summary>
    public sealed record MajorityProfile : Safety
    {
        internal MajorityProfile(int size, int? members)
        {
            (Size, Members) = (size, members);
            var digest = ComputeDigest(modeTag: 1, size, preVote: 0, voters: []);
            Digest = members is null ? digest : digest.Derive(FormattableString.Invariant($"members/{members}"));
        }

        /// <summary>Gets the number of voters.</summary>
        public int Size { get; }

        /// <summary>
        /// Gets the maximum number of members that can be voters. Null means 2 × <see cref="Size"/> − 1.
        /// </summary>
        public int? Members { get; }

        internal override UniqueId? Digest { get; }

        internal override int VoterCount => Size;

        internal override string SettingValue => FormattableString.Invariant($"Majority:{Size}:{Members}").TrimEnd(':');

        internal override void Validate()
        {
            if (Size < 1)
                throw new MosaikConfigurationException(nameof(GroupOptions.Safety), "needs at least 1 voter");
            if (Members < Size)
                throw new MosaikConfigurationException(nameof(GroupOptions.Safety), $"has {Size} voters, so it needs at least as many members");
        }
    }

    /// <summary>The safety mode that <see cref="Safety.Strict"/> creates.</summary>
    public sealed record StrictProfile : Safety
    {
        internal StrictProfile(IEnumerable<PeerId> voters)
        {
            Voters = [.. voters.Distinct().Order()];
            Digest = ComputeDigest(modeTag: 2, Voters.Length, preVote: 1, Voters);
        }

        /// <summary>Gets the ids of the voters in ascending order.</summary>
        public ImmutableArray<PeerId> Voters { get; }

        internal override UniqueId? Digest { get; }

        internal override int VoterCount => Voters.Length;

        internal override string SettingValue => "Strict:" + string.Join(',', Voters);

        /// <inheritdoc/>
        public bool Equals(StrictProfile? other) => other is not null && Voters.SequenceEqual(other.Voters);

        /// <inheritdoc/>
        public override int GetHashCode() => Digest.GetHashCode();

        internal override bool AllowsVoter(PeerId peer) => Voters.Contains(peer);

        internal override void Validate()
        {
            if (Voters.IsEmpty)
                throw new MosaikConfigurationException(nameof(GroupOptions.Safety), "needs at least 1 voter");
        }
    }
}
