using Mosaik.Functions.Protocol;
using Mosaik.Postcard;
using Mosaik.Primitives;
using Mosaik.Tables.Protocol;
using static Mosaik.Monitoring.Protocol.Details.DetailFields;

namespace Mosaik.Monitoring.Protocol.Details;

/// <summary>
/// Encodes the recent calls of functions and the activity of tables (docs/protocol/figures.md#recent-calls). An idle node omits both sections.
/// </summary>
internal static class ActivityCodec
{
    /// <summary>The maximum number of tables that a report lists for one group.</summary>
    public const int MaxTables = 64;

    public const byte CallsTag = 0xc1, TablesTag = 0xc2;

    private const int MaxErrorLength = 120;

    /// <summary>Counts are clamped, so that no sum over the buckets of all nodes can overflow.</summary>
    private const long MaxCount = int.MaxValue;

    public static void Write(ref PostcardWriter writer, NodeDetails details)
    {
        foreach (var (id, isCaller, activity) in BeginSection(ref writer, CallsTag, details.Calls, FunctionDetails.MaxCount))
        {
            writer.WriteRaw(id.AsSpan());
            writer.WriteBool(isCaller);
            Write(ref writer, activity);
        }

        foreach (var (id, tables) in BeginSection(ref writer, TablesTag, details.Tables, DetailsCodec.MaxListLength))
        {
            writer.WriteRaw(id.AsSpan());
            foreach (var table in BeginList(ref writer, tables, MaxTables))
            {
                writer.WriteUInt64(table.TableId);
                foreach (var count in (ReadOnlySpan<long>)[table.Writes, table.Conflicts, table.RecentWrites, table.RecentConflicts, table.MaxKeyWrites, table.MaxKeyConflicts])
                    writer.WriteUInt64((ulong)count);
            }
        }
    }

    public static (UniqueId, bool, CallActivity) ReadCalls(ref PostcardReader reader) => (reader.ReadId(), reader.ReadBool(), new CallActivity(
        reader.ReadList(RecentCalls.BucketCount, static (ref r) => ((int)r.ReadNumber(RecentCalls.BucketCount - 1), r.ReadNumber(MaxCount))),
        Failed: reader.ReadNumber(MaxCount))
    {
        LastError = reader.ReadBool() ? (reader.ReadText(MaxErrorLength), reader.ReadDuration()) : null,
        Avoided = reader.ReadList(DetailsCodec.MaxListLength, static (ref r) => (r.ReadPeerUnchecked(), (AvoidReason)r.ReadNumber(byte.MaxValue))),
    });

    public static (GroupId, TableCounters[]) ReadTables(ref PostcardReader reader) => ((GroupId)reader.ReadId(), reader.ReadList(MaxTables, static (ref r) =>
        new TableCounters(r.ReadUInt64(), r.ReadNumber(), r.ReadNumber(), r.ReadNumber(), r.ReadNumber(), r.ReadNumber(), r.ReadNumber())));

    private static void Write(ref PostcardWriter writer, CallActivity activity)
    {
        foreach (var (bucket, count) in BeginList(ref writer, activity.Durations, RecentCalls.BucketCount))
        {
            writer.WriteUInt32((uint)bucket);
            writer.WriteUInt64((ulong)count);
        }

        writer.WriteUInt64((ulong)activity.Failed);
        writer.WriteBool(activity.LastError is not null);
        if (activity.LastError is var (text, at))
        {
            WriteText(ref writer, text, MaxErrorLength);
            WriteDuration(ref writer, at);
        }

        foreach (var (peer, reason) in BeginList(ref writer, activity.Avoided, DetailsCodec.MaxListLength))
        {
            writer.WriteRaw(peer.AsSpan());
            writer.WriteUInt32((uint)reason);
        }
    }
}
