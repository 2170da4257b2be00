using Mosaik.Networking.Frames;
using Mosaik.Postcard;
using Mosaik.Primitives;

namespace Mosaik.Streams.Driver;

/// <summary>Encodes the messages of streams and broadcasts.</summary>
internal static class DatumFrames
{
    /// <summary>Encodes a message into a sealed frame, which the caller must release. Encoding stops at the limit.</summary>
    /// <exception cref="DatumTooLargeException">The message is longer than <paramref name="maxBytes"/>.</exception>
    /// <exception cref="DatumEncodingException">The codec has failed.</exception>
    public static SharedFrame Encode<T>(this FramePool frames, T datum, IDatumCodec<T> codec, int maxBytes)
    {
        var frame = frames.RentCached();
        frame.MaxPayload = maxBytes;
        var done = false;
        try
        {
            codec.Encode(datum, frame);
            if (frame.PayloadLength > maxBytes)
                throw new DatumTooLargeException(frame.PayloadLength, maxBytes);
            frame.Seal();
            done = true;
            return frame;
        }
        catch (OutputLimitException error)
        {
            throw DatumTooLargeException.AtLeast(error.MinimumBytes, maxBytes);
        }
        catch (Exception error) when (error is not (OutOfMemoryException or DatumTooLargeException))
        {
            throw new DatumEncodingException(datum, error);
        }
        finally
        {
            if (!done)
                frame.Release();
        }
    }
}
