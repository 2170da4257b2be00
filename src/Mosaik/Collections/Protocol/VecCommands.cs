using Mosaik.Codecs.Protocol;
using static Mosaik.Collections.Protocol.VecCore.Command;

namespace Mosaik.Collections.Protocol;

/// <summary>Encodes list operations as commands for <see cref="VecCore"/>.</summary>
/// <remarks>Callers pass the encoders as delegates that take an argument. Operations without one take the empty <c>Unit</c>.</remarks>
internal static class VecCommands<T>
{
    public static byte[] EncodeClear(Groups.Unit noArguments) => CommandWriter.Encode((uint)Clear);

    public static byte[] EncodePushBack(T element, ValueCodec<T>? codec = null) => CommandWriter.Encode((uint)PushBack, (element, codec), WriteElement);

    public static byte[] EncodePushFront(T element, ValueCodec<T>? codec = null) => CommandWriter.Encode((uint)PushFront, (element, codec), WriteElement);

    public static byte[] EncodePushBackMany(IReadOnlyList<T> elements, ValueCodec<T>? codec = null) =>
        CommandWriter.EncodeMany((uint)PushBackMany, elements, codec, WriteElement);

    public static byte[] EncodePopBack(Groups.Unit noArguments) => CommandWriter.Encode((uint)PopBack);

    public static byte[] EncodePopFront(Groups.Unit noArguments) => CommandWriter.Encode((uint)PopFront);

    public static byte[] EncodeInsert((long Index, T Element) arguments, ValueCodec<T>? codec = null) =>
        CommandWriter.Encode((uint)Insert, (arguments.Index, arguments.Element, codec), static (ref w, args) =>
        {
            w.WriteVarint(args.Index);
            w.WriteValue(args.Element, args.codec);
        });

    public static byte[] EncodeRemoveAt(long index) => CommandWriter.Encode((uint)RemoveAt, index, WriteNumber);

    public static byte[] EncodeTruncate(long length) => CommandWriter.Encode((uint)Truncate, length, WriteNumber);

    public static byte[] EncodeSwap((long One, long Other) indexes) =>
        CommandWriter.Encode((uint)Swap, indexes, static (ref w, args) =>
        {
            w.WriteVarint(args.One);
            w.WriteVarint(args.Other);
        });

    private static void WriteElement(ref CommandWriter writer, (T Element, ValueCodec<T>? Codec) item) => writer.WriteValue(item.Element, item.Codec);

    private static void WriteNumber(ref CommandWriter writer, long number) => writer.WriteVarint(number);
}
