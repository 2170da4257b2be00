using Mosaik.Diagnostics;
using Mosaik.Postcard;
using Mosaik.Primitives;
using static Mosaik.Monitoring.Protocol.Details.DetailFields;

namespace Mosaik.Monitoring.Protocol.Details;

/// <summary>
/// Encodes the configuration section of a status report, which follows the details section (docs/protocol/figures.md#configuration).
/// A fault is a configuration error that prevents contact with a peer. A suspended group is open on the node, but the node does not
/// participate in it. An optional id is encoded as 0, or as 1 followed by the id.
/// </summary>
internal static class ConfigurationCodec
{
    /// <summary>The maximum length of the fault list and of the suspended group list.</summary>
    public const int MaxListLength = 128;

    private const int MaxTargetLength = 300, MaxDetailLength = 160, MaxReasonLength = 600;

    public static void Write(ref PostcardWriter writer, NodeConfiguration configuration)
    {
        WriteText(ref writer, configuration.Zone);
        writer.WriteUInt32((uint)configuration.SeedCount);

        // BeginList writes the count, and returns the items that fit within the limit.
        foreach (var fault in BeginList(ref writer, configuration.Faults, MaxListLength))
        {
            writer.WriteUInt32((uint)fault.Kind);
            WriteText(ref writer, fault.Target, MaxTargetLength);
            WriteOptionalId(ref writer, fault.Peer is { } peer ? peer.AsSpan() : []);
            WriteText(ref writer, fault.Detail, MaxDetailLength);
            WriteDuration(ref writer, fault.FirstSeenAt);
            WriteDuration(ref writer, fault.LastSeenAt);
        }

        // These items need no ids, because they have the same order as the status report's group list.
        foreach (var group in BeginList(ref writer, configuration.Groups, StatusCodec.MaxListLength))
        {
            writer.WriteUInt32((uint)group.ConfiguredVoterCount);
            writer.WriteUInt32((uint)group.TargetVoterCount);
            writer.WriteUInt32(group.AllowBootstrap ? 1u : 0); // readers test only the lowest bit
        }

        foreach (var group in BeginList(ref writer, configuration.SuspendedGroups, MaxListLength))
        {
            writer.WriteRaw(group.Id.AsSpan());
            writer.WriteUInt32((uint)group.Cause);
            WriteText(ref writer, group.Reason, MaxReasonLength);
            WriteText(ref writer, group.Name);
            WriteText(ref writer, group.Type);
            WriteOptionalId(ref writer, group.Store is { } store ? store.AsSpan() : []);
            writer.WriteUInt32((uint)group.ConfiguredVoterCount);
        }
    }

    public static NodeConfiguration Read(ref PostcardReader reader) => new()
    {
        Zone = reader.ReadText(),
        SeedCount = reader.ReadClampedUInt16(),
        Faults = reader.ReadList(MaxListLength, static (ref r) => new ContactFault((ContactFaultKind)r.ReadNumber(byte.MaxValue), r.ReadText(MaxTargetLength))
        {
            Peer = r.ReadNumber() == 0 ? null : r.ReadPeerUnchecked(),
            Detail = r.ReadText(MaxDetailLength),
            FirstSeenAt = r.ReadDuration(),
            LastSeenAt = r.ReadDuration(),
        }),
        Groups = reader.ReadList(StatusCodec.MaxListLength, static (ref r) => new GroupConfiguration(
            ConfiguredVoterCount: r.ReadClampedUInt16(), TargetVoterCount: r.ReadClampedUInt16(), AllowBootstrap: (r.ReadNumber() & 1) != 0)),
        SuspendedGroups = reader.ReadList(MaxListLength, ReadSuspendedGroup),
    };

    private static SuspendedGroup ReadSuspendedGroup(ref PostcardReader reader) =>
        new((GroupId)reader.ReadId(), (SuspensionCause)reader.ReadNumber(byte.MaxValue), reader.ReadText(MaxReasonLength))
        {
            Name = reader.ReadText(),
            Type = reader.ReadText(),
            Store = reader.ReadNumber() == 0 ? default(StoreId?) : (StoreId)reader.ReadId(),
            ConfiguredVoterCount = reader.ReadClampedUInt16(),
        };
}
