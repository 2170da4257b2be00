using Mosaik.Postcard;
using Mosaik.Postcard.Layouts;
using Mosaik.Primitives;

namespace Mosaik.Functions.Protocol;

/// <summary>One side's declaration of a function. A null layout (schema) is not checked.</summary>
internal sealed record FunctionSignature(string Format, bool IsIdempotent, int MaxMessageBytes, Layout? Request, Layout? Response, Layout? Error)
{
    /// <summary>The format with which a tool asks for the handler's own format.</summary>
    public const string AnyFormat = "";

    private const int MaxFormatLength = 32;
    private const ulong IdempotentFlag = 1;

    /// <summary>Identifies the binary forms of the request and the response, or is 0 if neither has one.</summary>
    public ulong BinaryHash { get; init; }

    public static FunctionSignature Read(ref PostcardReader reader) => new(
        SettingText.Visible(reader.ReadString(MaxFormatLength)),
        (reader.ReadUInt64() & IdempotentFlag) != 0,
        (int)Math.Min(reader.ReadUInt64(), FunctionWire.MaxMessageBytes),
        Layout.Decode(reader.ReadBytes(LayoutCodec.MaxBytes)),
        Layout.Decode(reader.ReadBytes(LayoutCodec.MaxBytes)),
        Layout.Decode(reader.ReadBytes(LayoutCodec.MaxBytes)))
    {
        BinaryHash = reader.IsAtEnd ? 0 : reader.ReadUInt64(),
    };

    public void Write(ref PostcardWriter writer)
    {
        writer.WriteString(Format);
        writer.WriteUInt64(IsIdempotent ? IdempotentFlag : 0);
        writer.WriteCount(MaxMessageBytes);
        foreach (var layout in (ReadOnlySpan<Layout?>)[Request, Response, Error])
            writer.WriteBytes(layout is { Encoded.Length: <= LayoutCodec.MaxBytes } ? layout.Encoded.Span : []);
        writer.WriteUInt64(BinaryHash);
    }

    /// <summary>Whether both sides read each other's binary messages.</summary>
    public bool SharesBinaryForm(FunctionSignature other) => BinaryHash != 0 && BinaryHash == other.BinaryHash;

    /// <summary>Checks that this handler can read the caller's requests, and that the caller can read this handler's replies.</summary>
    public string? FindConflict(FunctionSignature caller) =>
        FindConflict("The handler cannot read the request", Request, caller.Request)
        ?? FindConflict("The caller cannot read the response", caller.Response, Response)
        ?? FindConflict("The caller cannot read the typed error", caller.Error, Error);

    private static string? FindConflict(string summary, Layout? receiver, Layout? sender) =>
        MessageLayouts.FindConflict(receiver, sender) is { } conflict ? $"{summary}. {conflict}" : null;
}
