using System.Text;

namespace Mosaik.Mainline.Protocol;

/// <summary>A message between nodes of the DHT (BEP 5): a query, its response, or an error.</summary>
internal sealed record KrpcMessage
{
    /// <summary>The maximum size of a received datagram, in bytes.</summary>
    public const int MaxLength = 2048;

    private const int MaxTransactionIdLength = 16;
    private const int VersionLength = 4; // the Rust crate "mainline" drops messages whose version has another length

    /// <summary>The transaction id, which the response echoes. The Rust crate <c>mainline</c> accepts only 4-byte ids.</summary>
    public required ReadOnlyMemory<byte> TransactionId { get; init; }

    /// <summary>The query's method name; null in responses and errors.</summary>
    public string? Method { get; init; }

    /// <summary>Arguments of a query, or the values of a response; null in errors.</summary>
    public BencodeValue.Dictionary? Body { get; init; }

    /// <summary>The error; null in other messages.</summary>
    public KrpcError? Error { get; init; }

    /// <summary>The sender's client version.</summary>
    public ReadOnlyMemory<byte>? Version { get; init; }

    /// <summary>In a response, the requester's IP address and port as observed by the responder, encoded in 6 bytes.</summary>
    public ReadOnlyMemory<byte>? RequesterEndPoint { get; init; }

    /// <summary>Whether the sender answers no queries and must not be added to a routing table (BEP 43).</summary>
    public bool IsReadOnly { get; init; }

    /// <summary>Parses a datagram. Returns null if it is malformed.</summary>
    public static KrpcMessage? Read(ReadOnlyMemory<byte> datagram)
    {
        if (datagram.Length > MaxLength || Bencode.Read(datagram) is not BencodeValue.Dictionary root)
            return null;
        if (root.GetBytes("t") is not { Length: >= 1 and <= MaxTransactionIdLength } transaction || root.GetBytes("y") is not { Length: 1 } kind)
            return null;
        var message = new KrpcMessage
        {
            TransactionId = transaction,
            Version = root.GetBytes("v") is { Length: VersionLength } version ? version : default(ReadOnlyMemory<byte>?),
            RequesterEndPoint = root.GetBytes("ip") is { Length: 6 } requester ? requester : default(ReadOnlyMemory<byte>?),
            IsReadOnly = root.GetInteger("ro") == 1,
        };
        return kind.Span[0] switch
        {
            (byte)'q' when root.GetBytes("q") is { } method && root.Items.GetValueOrDefault("a") is BencodeValue.Dictionary arguments =>
                message with { Method = Encoding.Latin1.GetString(method.Span), Body = arguments },
            (byte)'r' when root.Items.GetValueOrDefault("r") is BencodeValue.Dictionary values => message with { Body = values },
            (byte)'e' when root.Items.GetValueOrDefault("e") is BencodeValue.Sequence { Items: [BencodeValue.Integer code, BencodeValue.Bytes text, ..] } =>
                message with { Error = new KrpcError(code.Value, Encoding.UTF8.GetString(text.Value.Span)) },
            _ => null,
        };
    }

    public byte[] Write()
    {
        var root = new BencodeValue.Dictionary()
            .Set("t", TransactionId).Set("v", Version).Set("ip", RequesterEndPoint).Set("ro", IsReadOnly ? 1 : 0);
        if (Error is { } error)
            root.Set("y", new BencodeValue.Bytes("e")).Set("e", error.ToBencode());
        else if (Method is { } method)
            root.Set("y", new BencodeValue.Bytes("q")).Set("q", new BencodeValue.Bytes(Encoding.Latin1.GetBytes(method))).Set("a", Body!); // queries have arguments
        else
            root.Set("y", new BencodeValue.Bytes("r")).Set("r", Body!); // responses have values
        return Bencode.Write(root);
    }
}
