using Mosaik.Functions.Protocol;
using Mosaik.Networking;

namespace Mosaik.Functions.Driver.Rust;

/// <summary>The close codes with which a call on Rust's wire fails (docs/protocol/functions.md#calls-with-rust-nodes).</summary>
internal static class RustFunctionCodes
{
    /// <summary>The limit for the fields around a request or reply.</summary>
    public const int EnvelopeBytes = 74;

    public static readonly CloseCode NotAllowed = new(11403), NotFound = new(11404), HandlerFailure = new(11500), NoCapacity = new(11509);

    public static CloseCode ToCode(ReplyStatus status) => status switch
    {
        ReplyStatus.NotServed => NotFound,
        ReplyStatus.Busy => NoCapacity,
        ReplyStatus.Rejected => CloseCode.ProtocolViolation,
        _ => HandlerFailure,
    };

    /// <summary><see cref="NotFound"/> proves nothing, because Rust also sends it when a handler is dropped during a call.</summary>
    public static ReplyStatus ToStatus(CloseCode? code) =>
        code == NoCapacity ? ReplyStatus.Busy
        : code == NotAllowed || code == CloseCode.UnknownPeer || code == CloseCode.DifferentNetwork ? ReplyStatus.NotServed
        : code == CloseCode.ProtocolViolation ? ReplyStatus.Rejected
        : code == HandlerFailure ? ReplyStatus.Failed
        : ReplyStatus.Interrupted;
}
