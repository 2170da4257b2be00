using System.Runtime.CompilerServices;
using System.Text.Json.Serialization;
using System.Text.Json.Serialization.Metadata;
using Mosaik.Postcard;

namespace Mosaik.Primitives;

/// <summary>The binary forms of the scalars. Postcard's own forms of decimals and times are text for Rust, which is slow and drops the offset.</summary>
internal static class BinaryScalars
{
    private const int SignFlag = 0x80;

    private static readonly Dictionary<Type, BinaryForm> Forms = new([
        Postcard(JsonMetadataServices.BooleanConverter), Postcard(JsonMetadataServices.GuidConverter), Postcard(JsonMetadataServices.TimeSpanConverter),
        Postcard(JsonMetadataServices.ByteConverter), Postcard(JsonMetadataServices.SByteConverter),
        Postcard(JsonMetadataServices.Int16Converter), Postcard(JsonMetadataServices.UInt16Converter),
        Postcard(JsonMetadataServices.Int32Converter), Postcard(JsonMetadataServices.UInt32Converter),
        Postcard(JsonMetadataServices.Int64Converter), Postcard(JsonMetadataServices.UInt64Converter),
        Postcard(JsonMetadataServices.DateOnlyConverter), Postcard(JsonMetadataServices.TimeOnlyConverter),
        Postcard(JsonMetadataServices.SingleConverter, float.IsFinite), Postcard(JsonMetadataServices.DoubleConverter, double.IsFinite),
        Create<string>(JsonMetadataServices.StringConverter!, WriteString, static (ref reader) => reader.ReadString(int.MaxValue)), // an option encloses it
        Create<byte[]>(JsonMetadataServices.ByteArrayConverter!, WriteBytes, static (ref reader) => reader.ReadBytes().ToArray()), // as above
        Create(JsonMetadataServices.DecimalConverter, WriteDecimal, ReadDecimal),
        Create(JsonMetadataServices.DateTimeConverter, WriteTime, static (ref reader) => new DateTime(ReadTicks(ref reader), (DateTimeKind)reader.ReadUInt32(max: 1))),
        Create(JsonMetadataServices.DateTimeOffsetConverter, WriteOffsetTime, ReadOffsetTime),
    ]);

    /// <summary>Returns the form of a scalar that is not null, or null for another type.</summary>
    public static BinaryForm? Find(Type type) => Forms.GetValueOrDefault(type);

    public static BinaryForm CreateEnum<T, TNumber>()
        where T : struct
        where TNumber : struct
    {
        var number = Forms[typeof(TNumber)];
        var (write, read) = number.For<TNumber>();
        return BinaryForm.Create<T>(
            "enum", [number], (ref writer, ref room, value) => write(ref writer, ref room, Unsafe.BitCast<T, TNumber>(value)),
            (ref reader) => Unsafe.BitCast<TNumber, T>(read(ref reader)), number.Convert);
    }

    private static KeyValuePair<Type, BinaryForm> Create<T>(JsonConverter<T> converter, BinaryWrite<T> write, BinaryRead<T> read) => new(
        typeof(T), BinaryForm.Create(typeof(T).Name, [], write, read, (ref reader, json) => converter.Write(json, read(ref reader), JsonFormat.Default.Options)));

    private static KeyValuePair<Type, BinaryForm> Postcard<T>(JsonConverter<T> json, Func<T, bool>? isValid = null)
        where T : struct
    {
        var converter = PostcardSerializer.Default.GetConverter<T>();
        return Create(json, Write, (ref reader) => converter.TryRead(ref reader, out var value) && (isValid is null || reader.Require(isValid(value))) ? value : default);

        bool Write(ref PostcardWriter writer, ref long room, T value)
        {
            converter.Write(ref writer, in value);
            return isValid is null || isValid(value);
        }
    }

    private static bool WriteString(ref PostcardWriter writer, ref long room, string value)
    {
        if ((room -= value.Length * BinaryForm.CharacterBytes) < 0)
            return false;
        writer.WriteString(value); // throws for invalid UTF-16
        return true;
    }

    private static bool WriteBytes(ref PostcardWriter writer, ref long room, byte[] value)
    {
        if ((room -= value.Length * 4L / 3) < 0)
            return false;
        writer.WriteBytes(value);
        return true;
    }

    private static bool WriteDecimal(ref PostcardWriter writer, ref long room, decimal value)
    {
        Span<int> bits = stackalloc int[4];
        decimal.GetBits(value, bits);
        writer.WriteByte((byte)(value.Scale | (decimal.IsNegative(value) ? SignFlag : 0)));
        writer.WriteUInt64((uint)bits[0] | ((ulong)(uint)bits[1] << 32));
        writer.WriteUInt32((uint)bits[2]);
        return !decimal.IsNegative(value) || value != 0; // JSON drops the sign of a zero
    }

    private static decimal ReadDecimal(ref PostcardReader reader)
    {
        var (scale, low, high) = (reader.ReadByte(), reader.ReadUInt64(), reader.ReadUInt32());
        return new((int)low, (int)(low >> 32), (int)high, isNegative: scale >= SignFlag, (byte)(scale & ~SignFlag));
    }

    // JSON converts a local time to the receiver's time zone.
    private static bool WriteTime(ref PostcardWriter writer, ref long room, DateTime value)
    {
        writer.WriteUInt64((ulong)value.Ticks);
        writer.WriteUInt32((uint)value.Kind);
        return value.Kind != DateTimeKind.Local;
    }

    private static bool WriteOffsetTime(ref PostcardWriter writer, ref long room, DateTimeOffset value)
    {
        writer.WriteUInt64((ulong)value.Ticks);
        writer.WriteInt32(value.TotalOffsetMinutes);
        return true;
    }

    private static DateTimeOffset ReadOffsetTime(ref PostcardReader reader) => new(ReadTicks(ref reader), TimeSpan.FromMinutes(reader.TryReadInt32(out var minutes) ? minutes : 0));

    private static long ReadTicks(ref PostcardReader reader) => (long)reader.ReadUInt64((ulong)DateTime.MaxValue.Ticks);
}
