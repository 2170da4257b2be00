using System.Diagnostics;
using System.Diagnostics.CodeAnalysis;
using Mosaik.Postcard;
using Mosaik.Primitives;

namespace Mosaik.Groups.Protocol.Traces;

/// <summary>
/// Encodes and decodes trace records, each of which links a range of Raft log entries to the tracing span of the call that submitted them
/// (docs/protocol/traces.md#the-message). Bytes after the known fields are ignored, so that later versions can add fields.
/// </summary>
internal static class TraceRecordCodec
{
    public const int MaxRecords = 512;

    private const int TraceIdLength = 16, SpanIdLength = 8;
    private const int MinRecordBytes = UniqueId.Length + 3 + TraceIdLength + SpanIdLength; // 3 varints of at least one byte

    /// <summary>Encodes up to <see cref="MaxRecords"/> records.</summary>
    public static byte[] Encode(ReadOnlySpan<TraceRecord> records)
    {
        var writer = new PostcardWriter([]);
        writer.WriteCount(records.Length);
        foreach (var record in records)
        {
            writer.WriteRaw(record.Group.AsSpan());
            writer.WriteUInt64(record.Term.Value);
            writer.WriteUInt64(record.Range.Start.Value);
            writer.WriteUInt64(record.Range.Count);
            record.CallContext.TraceId.CopyTo(writer.Take(TraceIdLength));
            record.CallContext.SpanId.CopyTo(writer.Take(SpanIdLength));
        }

        return writer.ToArrayAndDispose();
    }

    public static bool TryDecode(ReadOnlySpan<byte> payload, [NotNullWhen(true)] out TraceRecord[]? records)
    {
        var reader = new PostcardReader(payload);
        var decodedRecords = reader.ReadList(MaxRecords, static (ref r) => r.Require(TryRead(ref r, out var record)) ? record : default, MinRecordBytes);
        records = reader.IsValid() ? decodedRecords : null;
        return records is not null;
    }

    private static bool TryRead(ref PostcardReader reader, out TraceRecord record)
    {
        record = default;
        if (!reader.TryReadRaw(UniqueId.Length, out var group) || !reader.TryReadUInt64(out var term))
            return false;
        if (!reader.TryReadUInt64(out var first) || !reader.TryReadUInt64(out var count))
            return false;
        if (first == 0 || count == 0 || count - 1 > ulong.MaxValue - first)
            return false; // log indexes start at 1, and the range must not be empty or overflow

        // An all-zero trace id or span id is invalid.
        if (!reader.TryReadRaw(TraceIdLength, out var trace) || !trace.ContainsAnyExcept((byte)0))
            return false;
        if (!reader.TryReadRaw(SpanIdLength, out var span) || !span.ContainsAnyExcept((byte)0))
            return false;

        // Peers send only the contexts of sampled calls.
        var call = new ActivityContext(
            ActivityTraceId.CreateFromBytes(trace), ActivitySpanId.CreateFromBytes(span), ActivityTraceFlags.Recorded, traceState: null, isRemote: true);
        record = new TraceRecord(GroupId.FromRaw(group), new Term(term), LogRange.FromBounds(first, first + (count - 1)), call);
        return true;
    }
}
