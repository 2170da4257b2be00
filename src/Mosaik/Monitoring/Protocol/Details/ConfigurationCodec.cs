using Mosaik.Diagnostics;
using Mosaik.Postcard;
using Mosaik.Primitives;
using static Mosaik.Monitoring.Protocol.Details.DetailFields;

namespace Mosaik.Monitoring.Protocol.Details;

/// <summary>
/// Encodes the configuration section of a status report, which follows the details section (docs/protocol/figures.md#configuration).
/// </summary>
internal static class ConfigurationCodec
{
    /// <summary>The maximum length of the fault list and of the suspended group list.</summary>
    public const int MaxListed = 128;

    private const int MaxTarget = 300, MaxDetail = 160, MaxReason = 600;

    public static void Write(ref PostcardWriter writer, NodeConfiguration configuration)
    {
        WriteText(ref writer, configuration.Zone);
        writer.WriteUInt32((uint)configuration.Seeds);
        foreach (var fault in BeginList(ref writer, configuration.Faults, MaxListed))
        {
            writer.WriteUInt32((uint)fault.Kind);
            WriteText(ref writer, fault.Target, MaxTarget);
            WriteOptionalId(ref writer, fault.Peer is { } peer ? peer.AsSpan() : []);
            WriteText(ref writer, fault.Detail, MaxDetail);
            WriteTime(ref writer, fault.FirstAt);
            WriteTime(ref writer, fault.LastAt);
        }

        foreach (var group in BeginList(ref writer, configuration.Groups, StatusCodec.MaxListed))
        {
            writer.WriteUInt32((uint)group.ConfiguredVoters);
            writer.WriteUInt32((uint)group.TargetVoters);
            writer.WriteUInt32(group.AllowBootstrap ? 1u : 0);
        }

        foreach (var group in BeginList(ref writer, configuration.Suspended, MaxListed))
        {
            writer.WriteRaw(group.Id.AsSpan());
            writer.WriteUInt32((uint)group.Cause);
            WriteText(ref writer, group.Reason, MaxReason);
            WriteText(ref writer, group.Name);
            WriteText(ref writer, group.Type);
            WriteOptionalId(ref writer, group.Store is { } store ? store.AsSpan() : []);
            writer.WriteUInt32((uint)group.ConfiguredVoters);
        }
    }

    public static NodeConfiguration Read(ref PostcardReader reader) => new()
    {
        Zone = reader.ReadText(),
        Seeds = reader.ReadSmallNumber(),
        Faults = reader.ReadList(MaxListed, static (ref r) => new ContactFault((ContactFaultKind)r.ReadNumber(byte.MaxValue), r.ReadText(MaxTarget))
        {
            Peer = r.ReadNumber() == 0 ? null : r.ReadPeerUnchecked(),
            Detail = r.ReadText(MaxDetail),
            FirstAt = r.ReadTime(),
            LastAt = r.ReadTime(),
        }),
        Groups = reader.ReadList(
            StatusCodec.MaxListed, static (ref r) => new GroupConfiguration(r.ReadSmallNumber(), r.ReadSmallNumber(), r.ReadNumber() % 2 == 1)),
        Suspended = reader.ReadList(MaxListed, ReadSuspended),
    };

    private static SuspendedGroup ReadSuspended(ref PostcardReader reader) =>
        new((GroupId)reader.ReadId(), (SuspensionCause)reader.ReadNumber(byte.MaxValue), reader.ReadText(MaxReason))
        {
            Name = reader.ReadText(),
            Type = reader.ReadText(),
            Store = reader.ReadNumber() == 0 ? default(StoreId?) : (StoreId)reader.ReadId(),
            ConfiguredVoters = reader.ReadSmallNumber(),
        };

    private static void WriteOptionalId(ref PostcardWriter writer, scoped ReadOnlySpan<byte> id)
    {
        writer.WriteUInt32(id.IsEmpty ? 0u : 1);
        writer.WriteRaw(id);
    }
}
