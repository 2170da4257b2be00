using System.Buffers;
using System.Buffers.Binary;
using Mosaik.Networking.Frames;
using Mosaik.Postcard;
using Mosaik.Primitives;

namespace Mosaik.Streams.Driver;

/// <summary>Encodes the messages of streams and broadcasts.</summary>
internal static class MessageFrameEncoder
{
    /// <summary>Encodes a message into a length-prefixed frame, which the caller must release. Encoding stops at the size limit.</summary>
    /// <exception cref="DatumTooLargeException">The message is longer than <paramref name="maxBytes"/>.</exception>
    /// <exception cref="DatumEncodingException">The codec has failed.</exception>
    public static SharedFrame Encode<T>(this FramePool pool, T message, IDatumCodec<T> codec, int maxBytes)
    {
        var frame = pool.RentCached();
        frame.MaxPayload = maxBytes;
        var isEncoded = false;
        try
        {
            codec.Encode(message, frame);
            if (frame.PayloadLength > maxBytes)
                throw new DatumTooLargeException(frame.PayloadLength, maxBytes);
            frame.Seal();
            isEncoded = true;
            return frame;
        }
        catch (OutputLimitException error)
        {
            throw DatumTooLargeException.FromMinimumSize(error.MinimumBytes, maxBytes);
        }
        catch (Exception error) when (error is not (OutOfMemoryException or DatumTooLargeException))
        {
            throw new DatumEncodingException(message, error);
        }
        finally
        {
            if (!isEncoded)
                frame.Release();
        }
    }

    /// <summary>Converts the binary messages among length-prefixed frames to JSON. The frames are not copied if none is binary.</summary>
    public static ReadOnlyMemory<byte> ConvertFrames(this BinaryCodec converter, ReadOnlyMemory<byte> frames)
    {
        ArrayBufferWriter<byte>? output = null;
        for (var rest = frames.Span; !rest.IsEmpty;)
        {
            var payload = rest.Slice(SharedFrame.HeaderLength, BinaryPrimitives.ReadInt32BigEndian(rest));
            if (output is null && BinaryCodec.IsBinary(payload))
                (output = new()).Write(frames.Span[..^rest.Length]);
            rest = rest[(SharedFrame.HeaderLength + payload.Length)..];
            if (output is null)
                continue;
            var json = converter.ToJson(payload);
            BinaryPrimitives.WriteInt32BigEndian(output.GetSpan(SharedFrame.HeaderLength), json.Length);
            output.Advance(SharedFrame.HeaderLength);
            output.Write(json);
        }

        return output?.WrittenMemory ?? frames;
    }
}
