using Mosaik.Codecs.Protocol;
using static Mosaik.Collections.Protocol.VecCore.Command;

namespace Mosaik.Collections.Protocol;

/// <summary>Encodes list operations as commands for <see cref="VecCore"/>.</summary>
internal static class VecCommands<T>
{
    public static byte[] ClearAll(Groups.Unit none) => CommandWriter.Encode((uint)Clear);

    public static byte[] Append(T element, ValueCodec<T>? codec = null) => CommandWriter.Encode((uint)PushBack, (element, codec), Write);

    public static byte[] Prepend(T element, ValueCodec<T>? codec = null) => CommandWriter.Encode((uint)PushFront, (element, codec), Write);

    public static byte[] AppendAll(IReadOnlyList<T> elements, ValueCodec<T>? codec = null) =>
        CommandWriter.EncodeMany((uint)PushBackMany, elements, codec, Write);

    public static byte[] RemoveBack(Groups.Unit none) => CommandWriter.Encode((uint)PopBack);

    public static byte[] RemoveFront(Groups.Unit none) => CommandWriter.Encode((uint)PopFront);

    public static byte[] InsertAt((long Index, T Element) arguments, ValueCodec<T>? codec = null) =>
        CommandWriter.Encode((uint)Insert, (arguments.Index, arguments.Element, codec), static (ref w, p) =>
        {
            w.Number(p.Index);
            w.Value(p.Element, p.codec);
        });

    public static byte[] RemoveOne(long index) => CommandWriter.Encode((uint)RemoveAt, index, WriteNumber);

    public static byte[] TruncateTo(long length) => CommandWriter.Encode((uint)Truncate, length, WriteNumber);

    public static byte[] SwapElements((long One, long Other) indexes) =>
        CommandWriter.Encode((uint)Swap, indexes, static (ref w, p) =>
        {
            w.Number(p.One);
            w.Number(p.Other);
        });

    private static void Write(ref CommandWriter writer, (T Element, ValueCodec<T>? Codec) item) => writer.Value(item.Element, item.Codec);

    private static void WriteNumber(ref CommandWriter writer, long number) => writer.Number(number);
}
