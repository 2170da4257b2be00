using static Mosaik.Collections.Protocol.SetCore.Command;

namespace Mosaik.Collections.Protocol;

/// <summary>Encodes set operations as commands for <see cref="SetCore"/>.</summary>
internal static class SetCommands<T>
{
    public static byte[] ClearAll(Groups.Unit none) => CommandWriter.Encode((uint)Clear);

    public static byte[] AddOne(T element) => CommandWriter.Encode((uint)Add, element, Write);

    public static byte[] AddAll(IReadOnlyList<T> elements) => CommandWriter.EncodeMany((uint)AddMany, elements, Write);

    public static byte[] RemoveOne(T element) => RemoveAll([element]);

    public static byte[] RemoveAll(IReadOnlyList<T> elements) => CommandWriter.EncodeMany((uint)Remove, elements, Write);

    private static void Write(ref CommandWriter writer, T element) => writer.Value(element);
}
