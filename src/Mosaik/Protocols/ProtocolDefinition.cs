using System.Text;
using Mosaik.Networking;
using Mosaik.Primitives;

namespace Mosaik.Protocols;

/// <summary>
/// Defines a custom protocol by its name and the message type of each direction. The client and the server must use the
/// same definition.
/// </summary>
/// <remarks>
/// Requests and responses do not have to alternate. The client sends the first message, and after that either side can
/// send at any time. To send several kinds of message in one direction, use a base type with derived types.
/// </remarks>
/// <typeparam name="TRequest">The type of the messages that the client sends.</typeparam>
/// <typeparam name="TResponse">The type of the messages that the server sends.</typeparam>
/// <param name="Name">
/// The protocol name, at most 255 bytes, which is sent as the TLS ALPN. Include a version, as in <c>/shop/prices/1</c>.
/// </param>
public sealed record ProtocolDefinition<TRequest, TResponse>(string Name)
{
    private const int MiB = 1024 * 1024;

    /// <summary>
    /// The maximum size of an encoded message in either direction, in bytes. The default is 1 MiB, and the maximum is
    /// 256 MiB.
    /// </summary>
    public int MaxMessageBytes { get; init; } = MiB;

    /// <summary>
    /// The codec for requests. Null (the default) uses the type's <see cref="IDatum{TSelf}"/> implementation if it has
    /// one, and postcard otherwise.
    /// </summary>
    public IDatumCodec<TRequest>? RequestCodec { get; init; }

    /// <summary>
    /// The codec for responses. Null (the default) uses the type's <see cref="IDatum{TSelf}"/> implementation if it has
    /// one, and postcard otherwise.
    /// </summary>
    public IDatumCodec<TResponse>? ResponseCodec { get; init; }

    /// <summary>
    /// How long a closing link waits for the peer to receive all sent messages, and how long a stopping listener waits
    /// for its handlers. The default is 3 seconds.
    /// </summary>
    public TimeSpan DrainTimeout { get; init; } = TimeSpan.FromSeconds(3);

    internal void Validate()
    {
        OptionCheck.Require(
            Name is not null && Encoding.UTF8.GetByteCount(Name) is > 0 and <= byte.MaxValue && !Name.Any(char.IsControl),
            nameof(Name),
            "must be a string of 1 to 255 bytes, such as /shop/prices/1");
        OptionCheck.RequireInRange(MaxMessageBytes, 1, 256 * MiB);
        OptionCheck.RequirePositiveUpToDays(1, DrainTimeout);
    }
}
