using System.Collections.Immutable;
using System.Text;
using System.Text.Json;
using System.Text.Json.Nodes;
using Mosaik.Postcard.Building;

namespace Mosaik.Postcard.Layouts;

/// <summary>
/// Creates the schema descriptions (layout nodes) of built-in types. Types that have the same encoding get the same description. The type
/// names used here are persisted and sent to peers, so they must not change.
/// </summary>
internal static class BuiltInLayouts
{
    /// <summary>
    /// For a scalar, <see cref="LayoutNode.Size"/> holds one of these variant codes, or 0, instead of a size. They distinguish types that
    /// share a name but accept different values, so that the CLI can validate writes. Compatibility checks ignore the codes.
    /// </summary>
    public const int NullableString = 1, Utf16Char = 2, NonNullJson = 3, ObjectJson = 4, ArrayJson = 5;

    public static LayoutNode CreateNode(Type type, LayoutBuilder builder) =>
        type == typeof(short) ? CreateIntegerNode(NodeKind.Signed, "short", 16)
        : type == typeof(int) ? CreateIntegerNode(NodeKind.Signed, "int", 32)
        : type == typeof(long) || type == typeof(nint) ? CreateIntegerNode(NodeKind.Signed, "long", 64)
        : type == typeof(Int128) ? CreateIntegerNode(NodeKind.Signed, "Int128", 128)
        : type == typeof(ushort) ? CreateIntegerNode(NodeKind.Unsigned, "ushort", 16)
        : type == typeof(uint) ? CreateIntegerNode(NodeKind.Unsigned, "uint", 32)
        : type == typeof(ulong) || type == typeof(nuint) ? CreateIntegerNode(NodeKind.Unsigned, "ulong", 64)
        : type == typeof(UInt128) ? CreateIntegerNode(NodeKind.Unsigned, "UInt128", 128)
        : IsBuffer(type) ? builder.CreateContainer(NodeKind.Sequence, BuiltInConverters.Find(typeof(byte))!) // byte is built in
        : new LayoutNode(NodeKind.Scalar, GetScalarName(type), [], GetScalarVariant(type));

    // NullableString cannot be derived from a Type, so the converter for nullable strings sets that code itself.
    private static int GetScalarVariant(Type type) =>
        type == typeof(char) ? Utf16Char
        : type == typeof(JsonNode) ? NonNullJson
        : type == typeof(JsonObject) ? ObjectJson
        : type == typeof(JsonArray) ? ArrayJson
        : 0;

    private static LayoutNode CreateIntegerNode(NodeKind kind, string name, int bits) => new(kind, name, [], bits);

    private static bool IsBuffer(Type type) =>
        type == typeof(byte[]) || type == typeof(Memory<byte>) || type == typeof(ReadOnlyMemory<byte>) || type == typeof(ImmutableArray<byte>);

    private static string GetScalarName(Type type) =>
        type == typeof(bool) ? "bool"
        : type == typeof(byte) ? "byte"
        : type == typeof(sbyte) ? "sbyte"
        : type == typeof(float) ? "float"
        : type == typeof(double) ? "double"
        : type == typeof(decimal) ? "decimal"
        : type == typeof(string) ? "string"
        : type == typeof(char) || type == typeof(Rune) ? "char"
        : type == typeof(DateTimeOffset) || type == typeof(DateTime) ? "timestamp"
        : type == typeof(JsonElement) || type.IsAssignableTo(typeof(JsonNode)) ? "JSON"
        : type.Name;
}
