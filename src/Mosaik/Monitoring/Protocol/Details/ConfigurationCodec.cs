using Mosaik.Diagnostics;
using Mosaik.Postcard;
using Mosaik.Primitives;
using static Mosaik.Monitoring.Protocol.Details.DetailFields;

namespace Mosaik.Monitoring.Protocol.Details;

/// <summary>Encodes a node's configuration, which follows its details (docs/protocol/figures.md#configuration).</summary>
internal static class ConfigurationCodec
{
    /// <summary>The most faults, and the most suspended groups.</summary>
    public const int MaxListed = 128;

    private const int MaxTarget = 300, MaxDetail = 160, MaxReason = 600;

    public static void Write(ref PostcardWriter writer, NodeConfiguration configuration)
    {
        WriteText(ref writer, configuration.Zone);
        writer.WriteUInt32((uint)configuration.Seeds);
        foreach (var fault in Counted(ref writer, configuration.Faults, MaxListed))
        {
            writer.WriteUInt32((uint)fault.Kind);
            WriteText(ref writer, fault.Target, MaxTarget);
            WriteOptionalId(ref writer, fault.Peer is { } peer ? peer.AsSpan() : []);
            WriteText(ref writer, fault.Detail, MaxDetail);
            WriteTime(ref writer, fault.FirstAt);
            WriteTime(ref writer, fault.LastAt);
        }

        foreach (var group in Counted(ref writer, configuration.Groups, FiguresCodec.MaxListed))
        {
            writer.WriteUInt32((uint)group.ConfiguredVoters);
            writer.WriteUInt32((uint)group.TargetVoters);
            writer.WriteUInt32(group.MayBootstrap ? 1u : 0);
        }

        foreach (var group in Counted(ref writer, configuration.Suspended, MaxListed))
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

    public static NodeConfiguration Read(ref DetailFields fields)
    {
        var (zone, seeds) = (fields.Text(), fields.SmallNumber());
        var faults = fields.List<ContactFault>(MaxListed);
        for (var i = 0; i < faults.Length; i++)
        {
            faults[i] = new ContactFault((ContactFaultKind)fields.Number(byte.MaxValue), fields.Text(MaxTarget))
            {
                Peer = fields.Number() == 0 ? null : fields.Peer(),
                Detail = fields.Text(MaxDetail),
                FirstAt = fields.Time(),
                LastAt = fields.Time(),
            };
        }

        var groups = fields.List<GroupConfiguration>(FiguresCodec.MaxListed);
        for (var i = 0; i < groups.Length; i++)
            groups[i] = new GroupConfiguration(fields.SmallNumber(), fields.SmallNumber(), fields.Number() % 2 == 1);
        var suspended = fields.List<SuspendedGroup>(MaxListed);
        for (var i = 0; i < suspended.Length; i++)
        {
            suspended[i] = new SuspendedGroup((GroupId)fields.Id(), (SuspensionCause)fields.Number(byte.MaxValue), fields.Text(MaxReason))
            {
                Name = fields.Text(),
                Type = fields.Text(),
                Store = fields.Number() == 0 ? default(StoreId?) : (StoreId)fields.Id(),
                ConfiguredVoters = fields.SmallNumber(),
            };
        }

        return new NodeConfiguration { Zone = zone, Seeds = seeds, Faults = faults, Groups = groups, Suspended = suspended };
    }

    private static void WriteOptionalId(ref PostcardWriter writer, scoped ReadOnlySpan<byte> id)
    {
        writer.WriteUInt32(id.IsEmpty ? 0u : 1);
        writer.WriteRaw(id);
    }
}
