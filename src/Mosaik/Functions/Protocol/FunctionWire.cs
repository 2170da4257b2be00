using System.Text;
using Mosaik.Primitives;

namespace Mosaik.Functions.Protocol;

/// <summary>The limits of docs/protocol/functions.md.</summary>
internal static class FunctionWire
{
    public const int MaxMessageBytes = 64 * 1024 * 1024;

    /// <summary>A larger body gets its own QUIC stream, so that it does not delay the other calls.</summary>
    public const int MaxInlineBytes = 16 * 1024;

    /// <summary>The limit for a frame without its body. It leaves room for a peer entry, or for three layouts.</summary>
    public const int MaxHeaderBytes = 512 * 1024;

    public const int MaxBindings = 4096;
    public const int MaxTextBytes = 2048;
    public const int MaxTraceLength = 512;

    /// <summary>The flag in an Unbound frame that reports incompatible types or formats.</summary>
    public const byte IncompatibleFlag = 1;

    public static readonly TimeSpan MaxTimeout = TimeSpan.FromDays(30);

    public static byte[] EncodeText(string text) => Encoding.UTF8.GetBytes(text, 0, Math.Min(text.Length, MaxTextBytes));

    public static string DecodeText(ReadOnlySpan<byte> text) =>
        SettingText.EscapeAndTruncate(Encoding.UTF8.GetString(text[..Math.Min(text.Length, MaxTextBytes)]), MaxTextBytes);
}

/// <summary>The kind of a frame on a shared connection. Callers send the kinds below 32.</summary>
internal enum FunctionFrameKind : byte
{
    Hello = 0,
    Bind = 1,
    Unbind = 2,
    Call = 3,
    Cancel = 4,
    Wait = 5,
    Decline = 6,
    Probe = 7, // only for custom transports
    Bound = 32,
    Unbound = 33,
    Reply = 34,
    Offer = 35,
    GoAway = 36,
    Welcome = 37,
}

/// <summary>The result of one attempt. Only <see cref="NotServed"/>, <see cref="Busy"/> and <see cref="Rejected"/> prove that it has not started.</summary>
internal enum ReplyStatus : byte
{
    Response = 0,
    Error = 1,
    Failed = 2,
    Interrupted = 3,
    NotServed = 4,
    Busy = 5,
    Rejected = 6,
}

/// <summary>Qualifies the status <see cref="ReplyStatus.Failed"/>.</summary>
internal enum ReplyDetail : byte
{
    None = 0,

    /// <summary>The handler threw a transient exception.</summary>
    Transient = 1,

    /// <summary>The response is null, which the caller's format cannot encode.</summary>
    Null = 2,
}

/// <summary>A status with an encoded response, an encoded typed error, or an explanation in UTF-8.</summary>
internal readonly record struct CallReply(ReplyStatus Status, byte[] Body, bool IsFromRust = false, ReplyDetail Detail = ReplyDetail.None)
{
    public const string NullText = "The handler returned null, which the format cannot encode. Return a record with a nullable property, or use JSON.";

    /// <summary>A null response. On the wire it is a failure with a detail, whose text is <see cref="NullText"/>.</summary>
    public static CallReply Null => new(ReplyStatus.Response, [], Detail: ReplyDetail.Null);

    public bool HasValue => Status is ReplyStatus.Response or ReplyStatus.Error;

    public static CallReply Explain(ReplyStatus status, string text) => new(status, FunctionWire.EncodeText(text));
}
