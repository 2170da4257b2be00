using static Mosaik.Collections.Protocol.SetCore.Command;

namespace Mosaik.Collections.Protocol;

/// <summary>Encodes set operations as commands for <see cref="SetCore"/>.</summary>
internal static class SetCommands<T>
{
    public static byte[] EncodeClear(Groups.Unit noArguments) => CommandWriter.Encode((uint)Clear);

    public static byte[] EncodeAdd(T element) => CommandWriter.Encode((uint)Add, element, WriteElement);

    public static byte[] EncodeAddMany(IReadOnlyList<T> elements) => CommandWriter.EncodeMany((uint)AddMany, elements, WriteElement);

    public static byte[] EncodeRemove(T element) => EncodeRemoveMany([element]);

    public static byte[] EncodeRemoveMany(IReadOnlyList<T> elements) => CommandWriter.EncodeMany((uint)Remove, elements, WriteElement);

    private static void WriteElement(ref CommandWriter writer, T element) => writer.WriteValue(element);
}
