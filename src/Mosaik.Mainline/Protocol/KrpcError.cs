namespace Mosaik.Mainline.Protocol;

/// <summary>The error with which a node rejects a query.</summary>
/// <param name="Code">The error code. Other nodes may send codes that are not listed here.</param>
/// <param name="Text">The error message.</param>
internal readonly record struct KrpcError(long Code, string Text)
{
    public static readonly KrpcError Malformed = new(203, "Malformed query");
    public static readonly KrpcError BadToken = new(203, "Bad token");
    public static readonly KrpcError UnknownMethod = new(204, "Method unknown");
    public static readonly KrpcError TooLarge = new(205, "Message (v field) too big");
    public static readonly KrpcError BadSignature = new(206, "Invalid signature");
    public static readonly KrpcError SaltTooLarge = new(207, "Salt (salt field) too big");
    public static readonly KrpcError CasMismatch = new(301, "CAS mismatched, re-read value and try again.");
    public static readonly KrpcError NotMostRecent = new(302, "Sequence number less than current");

    public BencodeValue ToBencode() =>
        new BencodeValue.Sequence([new BencodeValue.Integer(Code), new BencodeValue.Bytes(Text)]);
}
