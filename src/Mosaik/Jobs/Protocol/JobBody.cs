using System.Collections.ObjectModel;
using System.IO.Hashing;
using System.Text;
using Mosaik.Postcard;

namespace Mosaik.Jobs.Protocol;

/// <summary>
/// A view of a job's immutable headers and payload, which share one byte array to save memory.
/// </summary>
/// <remarks>
/// The array holds, in this order: the application's custom headers behind a marker, if there are any; four length-prefixed built-in headers
/// (id, ordering key, trace parent and trace state); and the payload. A built-in header without a value has length 0.
/// </remarks>
internal readonly ref struct JobBody
{
    private const int MaxHeaderBytes = 3 * JobLimits.MaxTextLength; // UTF-8 needs up to three bytes per char

    public readonly ReadOnlySpan<byte> Id, Key, TraceParent, TraceState, Payload;

    private readonly ReadOnlySpan<byte> _customHeaders;
    private readonly bool _isValid;

    public JobBody(byte[] bytes)
    {
        var reader = new PostcardReader(bytes);
        var hasValidPrefix = !HasCustomHeaders(bytes)
            || (reader.TryReadRaw(CustomHeadersMarker.Length, out _) && reader.TryReadBytes(JobLimits.MaxCustomHeadersBytes, out _customHeaders));
        _isValid = hasValidPrefix
            && reader.TryReadBytes(MaxHeaderBytes, out Id)
            && reader.TryReadBytes(MaxHeaderBytes, out Key)
            && reader.TryReadBytes(MaxHeaderBytes, out TraceParent)
            && reader.TryReadBytes(MaxHeaderBytes, out TraceState);
        Payload = reader.Unread;
    }

    public static IEqualityComparer<byte[]> OrderingKeyComparer { get; } = EqualityComparer<byte[]>.Create(
        static (left, right) => new JobBody(left ?? []).Key.SequenceEqual(new JobBody(right ?? []).Key),
        static body =>
        {
            var hash = default(HashCode);
            hash.AddBytes(new JobBody(body).Key);
            return hash.ToHashCode();
        });

    // Read as the id's length prefix, these bytes exceed the limit. So no other body starts with them.
    private static ReadOnlySpan<byte> CustomHeadersMarker => [0xff, 0x7f];

    public static bool HasCustomHeaders(byte[] bytes) => bytes.AsSpan().StartsWith(CustomHeadersMarker);

    public static bool IsValid(byte[] bytes) => new JobBody(bytes) is { _isValid: true, Payload.Length: <= JobLimits.MaxPayloadBytes };

    public static string? ToStringOrNull(ReadOnlySpan<byte> header) => header.IsEmpty ? null : Encoding.UTF8.GetString(header);

    public static byte[] Encode(
        ReadOnlySpan<byte> payload, string? id = null, string? key = null, string? traceParent = null, string? traceState = null,
        IReadOnlyDictionary<string, string>? headers = null)
    {
        var writer = new PostcardWriter(stackalloc byte[256]);
        try
        {
            if (headers is { Count: > 0 })
            {
                foreach (var (name, value) in headers.Count == 1 ? headers.AsEnumerable() : headers.OrderBy(static header => header.Key, StringComparer.Ordinal))
                {
                    writer.WriteString(name);
                    writer.WriteString(value);
                }

                var pairs = writer.Written.ToArray(); // written again below, now behind the marker and a length prefix
                writer.Reset();
                writer.WriteRaw(CustomHeadersMarker);
                writer.WriteBytes(pairs);
            }

            foreach (var header in (ReadOnlySpan<string?>)[id, key, traceParent, traceState])
                writer.WriteString(header);
            return [.. writer.Written, .. payload];
        }
        finally
        {
            writer.Dispose();
        }
    }

    /// <summary>Hashes the body without its trace context, which differs between two runs of the code that enqueues the job.</summary>
    public UInt128 HashContent() => XxHash128.HashToUInt128(Payload, Hash(_customHeaders, Hash(Key, Hash(Id, seed: 0))));

    public IReadOnlyDictionary<string, string> ReadCustomHeaders()
    {
        if (_customHeaders.IsEmpty)
            return ReadOnlyDictionary<string, string>.Empty;
        var headers = new Dictionary<string, string>(StringComparer.Ordinal);
        var reader = new PostcardReader(_customHeaders);
        while (reader.TryReadString(out var name) && reader.TryReadString(out var value))
            headers[name] = value;
        return headers;
    }

    public string? FindCustomHeader(ReadOnlySpan<byte> name)
    {
        var reader = new PostcardReader(_customHeaders);
        while (reader.TryReadBytes(_customHeaders.Length, out var headerName) && reader.TryReadString(out var value))
        {
            if (headerName.SequenceEqual(name))
                return value;
        }

        return null;
    }

    private static long Hash(ReadOnlySpan<byte> bytes, long seed) => unchecked((long)XxHash3.HashToUInt64(bytes, seed));
}
