using System.Collections.ObjectModel;
using System.Text;
using Mosaik.Postcard;

namespace Mosaik.Jobs.Protocol;

/// <summary>
/// A view of a job's immutable headers (id, ordering key, trace context and custom headers) and payload, which share one byte array to save
/// memory. An empty header is not set. Headers are UTF-8, with up to three bytes per character.
/// </summary>
internal readonly ref struct JobBody
{
    private const int MaxHeaderBytes = 3 * JobLimits.MaxTextLength;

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

    // The prefix of a body that starts with custom headers. Older releases (feature level 1) reject the prefix as an id that is too long.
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
                foreach (var (name, value) in headers.OrderBy(static header => header.Key, StringComparer.Ordinal))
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
}
