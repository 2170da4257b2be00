using System.Text;
using Mosaik.Networking;
using Mosaik.Primitives;

namespace Mosaik.Protocols;

/// <summary>What both ends of a protocol have to agree on: its name and the messages of each direction.</summary>
/// <remarks>
/// Messages need not alternate: behind the first one, which is the dialler's, each end sends what and when it likes. Several kinds
/// of message in one direction are one type with cases.
/// </remarks>
/// <typeparam name="TRequest">What the end that dials sends.</typeparam>
/// <typeparam name="TResponse">What the end that listens sends.</typeparam>
/// <param name="Name">Up to 255 bytes, with a version in it, such as <c>/shop/prices/1</c>. It travels as the ALPN of TLS.</param>
public sealed record ProtocolDefinition<TRequest, TResponse>(string Name)
{
    private const int MiB = 1024 * 1024;

    /// <summary>The largest encoded message of either direction; default 1 MiB, at most 256 MiB.</summary>
    public int MaxMessageBytes { get; init; } = MiB;

    /// <summary>How requests become bytes; default: as the type says, else postcard.</summary>
    public IDatumCodec<TRequest>? RequestCodec { get; init; }

    /// <summary>How responses become bytes; default: as the type says, else postcard.</summary>
    public IDatumCodec<TResponse>? ResponseCodec { get; init; }

    /// <summary>
    /// How long closing waits until the peer has all that was sent, and a listener that ends for its handlers; default 3 s.
    /// </summary>
    public TimeSpan DrainTimeout { get; init; } = TimeSpan.FromSeconds(3);

    internal void Validate()
    {
        OptionCheck.Require(
            Name is not null && Encoding.UTF8.GetByteCount(Name) is > 0 and <= byte.MaxValue && !Name.Any(char.IsControl),
            nameof(Name),
            "must be a string of 1 to 255 bytes, such as /shop/prices/1");
        OptionCheck.Within(MaxMessageBytes, 1, 256 * MiB);
        OptionCheck.PositiveUpTo(1, DrainTimeout);
    }
}
