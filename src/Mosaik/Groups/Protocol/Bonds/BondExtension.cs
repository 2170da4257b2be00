using System.Buffers.Binary;
using System.Text;
using System.Text.Unicode;
using Mosaik.Groups.Protocol.Histories;
using Mosaik.Groups.Protocol.Layouts;
using Mosaik.Groups.Protocol.Raft;
using Mosaik.Groups.Protocol.Raft.Messages;
using Mosaik.Groups.Protocol.Raft.Voting;
using Mosaik.Postcard;
using Mosaik.Primitives;

namespace Mosaik.Groups.Protocol.Bonds;

/// <summary>
/// The extension block that .NET nodes append to both handshake messages of a bond (a connection between two members). Rust nodes ignore
/// these trailing bytes. The .NET protocol extensions are enabled only if both sides send the block
/// (docs/protocol/groups.md#extension-block).
/// </summary>
/// <remarks>
/// The format is <c>"MNX1" ‖ version ‖ capabilities ‖ blob(TLV*)</c>, where TLV is a type-length-value field. Unknown types and
/// capabilities are ignored.
/// </remarks>
/// <param name="Capabilities">A bit mask of the capability constants below.</param>
/// <param name="Role">Whether the sender is a voter or a learner. Only a group with a quorum sends it.</param>
/// <param name="Incarnation">
/// The sender's incarnation id, which changes when the sender restarts without its state; null if it was not sent.
/// </param>
internal sealed record BondExtension(ulong Capabilities, GroupRole? Role, Incarnation? Incarnation)
{
    /// <summary>The bits that every supported release sets in every group: 0, 4 to 7, 9 and 11. Release 0.3 checks each of them.</summary>
    public const ulong Baseline = 0b1010_1111_0001;

    /// <summary>The bits that every supported release sets in a group with a quorum: those of <see cref="Baseline"/>, 1, 10 and 12.</summary>
    public const ulong QuorumBaseline = Baseline | 0b1_0100_0000_0010;

    /// <summary>The sender is new: it has not yet observed any Raft term in this group.</summary>
    public const ulong IsNew = 4;

    /// <summary>The sender is new, and bootstraps the group as soon as it is connected to all known members.</summary>
    public const ulong BootstrapsEarly = 8;

    /// <summary>The sender answers requests for its wall-clock time. Only groups that timestamp their commands or have a backup set this bit.</summary>
    public const ulong ReportsClock = 256;

    /// <summary>The sender retains log entries for another member's snapshot transfer. Only groups with a quorum set this bit.</summary>
    public const ulong RetainsOnRequest = 1 << 13;

    private const uint Version = 1;
    private const uint RoleTlv = 1;
    private const uint IncarnationTlv = 2;
    private const uint StartIdTlv = 3;
    private const uint DesiredVotersTlv = 4;
    private const uint ZoneTlv = 5;
    private const uint LayoutsTlv = 6;
    private const uint HistoryTlv = 7;
    private const uint FeatureLevelsTlv = 8;
    private const uint NameTlv = 9;
    private const uint HostTlv = 10;
    private const uint ReleaseTlv = 11;
    private const uint RestoreSourceTlv = 12;
    private const int MaxZoneBytes = 256;
    private const int InitialTlvBytes = (2 * (16 + Groups.Incarnation.Length)) + 16 + MaxZoneBytes; // two ids, a zone and some slack

    /// <summary>
    /// A random id that changes at every startup. Only members with a data directory send it, because their incarnation survives restarts.
    /// It is not an incarnation, and only shares that type.
    /// </summary>
    public Incarnation? StartId { get; init; }

    /// <summary>The sender's name, zone, desired voter count and feature levels (its newest and its active state machine version).</summary>
    public MemberProfile Profile { get; init; }

    /// <summary>The schema of the sender's serialized types, or null if it was not sent.</summary>
    public LayoutClaim? Layouts { get; init; }

    /// <summary>
    /// Identifies the bootstrap, restore or recovery that started the sender's log. Null in a group without a quorum.
    /// </summary>
    public HistoryClaim? History { get; init; }

    /// <summary>The digest of the sender's <c>RestoreFrom</c> setting, which never changes while its process runs; null if it was not sent.</summary>
    public UniqueId? RestoreSource { get; init; }

    /// <summary>An id that changes whenever the sender restarts, with or without a data directory.</summary>
    public Incarnation? ProcessInstanceId => StartId ?? Incarnation;

    /// <summary>The flags that the Raft core needs. A sender with a <see cref="StartId"/> has a data directory, so it is durable.</summary>
    public BondTraits Traits => (StartId is null ? BondTraits.None : BondTraits.Durable)
        | MapCapability(IsNew, BondTraits.New) | MapCapability(BootstrapsEarly, BondTraits.BootstrapsEarly)
        | MapCapability(RetainsOnRequest, BondTraits.RetainsOnRequest);

    private static ReadOnlySpan<byte> Magic => "MNX1"u8;

    /// <summary>Returns the capability bits that describe a member's bootstrap state.</summary>
    public static ulong ToCapabilities(BondTraits traits) =>
        (traits.HasFlag(BondTraits.New) ? IsNew : 0) | (traits.HasFlag(BondTraits.BootstrapsEarly) ? BootstrapsEarly : 0);

    /// <summary>Returns the bits that a member must set, and without which its release would follow other rules.</summary>
    public static ulong GetBaseline(bool hasQuorum) => hasQuorum ? QuorumBaseline : Baseline;

    public void Write(ref PostcardWriter writer)
    {
        writer.WriteRaw(Magic);
        writer.WriteUInt32(Version);
        writer.WriteUInt64(Capabilities);
        var tlvs = new PostcardWriter(stackalloc byte[InitialTlvBytes]);
        if (Role is { } role)
            tlvs.WriteTlv(RoleTlv, [(byte)role]);

        Write(ref tlvs, IncarnationTlv, Incarnation);
        Write(ref tlvs, StartIdTlv, StartId);
        Write(ref tlvs, Profile);
        if (Layouts is not null)
            tlvs.WriteTlv(LayoutsTlv, Layouts.Encode());

        if (History is not null)
            tlvs.WriteTlv(HistoryTlv, History.Encode());

        if (RestoreSource is { } source)
            tlvs.WriteTlv(RestoreSourceTlv, source.ToByteArray());

        writer.WriteBytes(tlvs.Written);
        tlvs.Dispose();
    }

    /// <summary>
    /// Parses the bytes that follow a handshake message. Sets <paramref name="extension"/> to null if there is no extension block.
    /// </summary>
    /// <returns>False if the block is truncated, repeats a TLV type or has an invalid value.</returns>
    public static bool TryRead(ref PostcardReader reader, out BondExtension? extension)
    {
        extension = null;
        if (reader.Remaining <= Magic.Length || !reader.Unread.StartsWith(Magic))
            return true;
        if (!reader.TryReadRaw(Magic.Length, out _)
            || !reader.TryReadUInt64(out _) // any version is accepted
            || !reader.TryReadUInt64(out var capabilities)
            || !reader.TryReadBytes(out var tlvs))
            return false;
        extension = ReadTlvs(tlvs, capabilities);
        return extension is not null;
    }

    private static void Write(ref PostcardWriter tlvs, uint type, Incarnation? value)
    {
        if (value is not { } incarnation)
            return;
        tlvs.WriteUInt32(type);
        tlvs.WriteCount(Groups.Incarnation.Length);
        incarnation.CopyTo(tlvs.Take(Groups.Incarnation.Length));
    }

    private static void Write(ref PostcardWriter tlvs, MemberProfile profile)
    {
        if (profile.DesiredVoters is { } voters)
        {
            tlvs.WriteUInt32(DesiredVotersTlv);
            tlvs.WriteCount(sizeof(int));
            BinaryPrimitives.WriteInt32LittleEndian(tlvs.Take(sizeof(int)), voters);
        }

        if (profile.Levels is var (max, active))
            tlvs.WriteTlv(FeatureLevelsTlv, [(byte)max, (byte)active]);

        if (profile.Zone is { } zone)
            tlvs.WriteTlv(ZoneTlv, Encoding.UTF8.GetBytes(zone));

        if (profile.Name is { } name)
            tlvs.WriteTlv(NameTlv, Encoding.UTF8.GetBytes(name));

        if (profile.Host is { } host)
            tlvs.WriteTlv(HostTlv, Encoding.UTF8.GetBytes(host));
        if (profile.Release is { } release)
        {
            tlvs.WriteUInt32(ReleaseTlv);
            tlvs.WriteCount(sizeof(ulong));
            BinaryPrimitives.WriteUInt64LittleEndian(tlvs.Take(sizeof(ulong)), release);
        }
    }

    private static BondExtension? ReadTlvs(ReadOnlySpan<byte> bytes, ulong capabilities)
    {
        var extension = new BondExtension(capabilities, Role: null, Incarnation: null);
        var seenTypes = new HashSet<ulong>();
        var reader = new PostcardReader(bytes);
        while (extension is not null && !reader.IsAtEnd)
        {
            if (!reader.TryReadUInt64(out var type) || !reader.TryReadBytes(out var value) || !seenTypes.Add(type))
                return null;
            extension = extension.WithField(type, value);
        }

        return extension;
    }

    /// <summary>Returns a copy that includes one TLV field, or null if the field makes the whole block invalid.</summary>
    private BondExtension? WithField(ulong type, ReadOnlySpan<byte> value) => type switch
    {
        RoleTlv when value.Length == 1 && value[0] <= (byte)GroupRole.Voter => this with { Role = (GroupRole)value[0] },
        IncarnationTlv when value.Length == Groups.Incarnation.Length => this with { Incarnation = Groups.Incarnation.FromRaw(value) },
        StartIdTlv when value.Length == Groups.Incarnation.Length => this with { StartId = Groups.Incarnation.FromRaw(value) },
        DesiredVotersTlv when ReadVoterCount(value) is { } voters =>
            this with { Profile = Profile with { DesiredVoters = voters } },
        NameTlv when Encoding.UTF8.GetString(value) is var name && RecentNames.IsValidName(name) =>
            this with { Profile = Profile with { Name = name } },
        HostTlv when Encoding.UTF8.GetString(value) is var host && RecentNames.IsValidName(host) =>
            this with { Profile = Profile with { Host = host } },
        FeatureLevelsTlv when value is [var max, > 0 and var active, ..] && active <= max =>
            this with { Profile = Profile with { Levels = (max, active) } },
        ZoneTlv when value.Length <= MaxZoneBytes && Utf8.IsValid(value) =>
            this with { Profile = Profile with { Zone = Encoding.UTF8.GetString(value) } },
        ReleaseTlv when value.Length == sizeof(ulong) =>
            this with { Profile = Profile with { Release = BinaryPrimitives.ReadUInt64LittleEndian(value) } },
        RestoreSourceTlv when value.Length == UniqueId.Length => this with { RestoreSource = UniqueId.FromRaw(value) },
        LayoutsTlv => this with { Layouts = LayoutClaim.Decode(value) },
        HistoryTlv when HistoryClaim.Decode(value) is { } claim => this with { History = claim },

        // The value failed its check above. An invalid name, host, release hash or start id is only ignored.
        RoleTlv or IncarnationTlv or DesiredVotersTlv or ZoneTlv or HistoryTlv or FeatureLevelsTlv or RestoreSourceTlv => null,
        _ => this,
    };

    private static int? ReadVoterCount(ReadOnlySpan<byte> value)
    {
        if (value.Length != sizeof(int))
            return null;
        var count = BinaryPrimitives.ReadInt32LittleEndian(value);
        return count is > 0 and < int.MaxValue ? count : null;
    }

    private BondTraits MapCapability(ulong capability, BondTraits trait) => (Capabilities & capability) != 0 ? trait : BondTraits.None;
}
