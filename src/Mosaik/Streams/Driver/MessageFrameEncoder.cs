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
}
