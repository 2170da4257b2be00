using System.Buffers;
using System.Runtime.CompilerServices;
using Mosaik.Postcard;
using Mosaik.Primitives;

namespace Mosaik.Groups.Driver.States;

/// <summary>
/// Copies the results of local queries, because the caller reads them while the group applies further commands. A result that its codec
/// cannot copy exactly is returned itself, with a warning. Used only on the group's event loop.
/// </summary>
internal sealed class QueryResultCopier<TResult>(IDatumCodec<TResult> codec, GroupContext context)
{
    private readonly Dictionary<Type, bool> _needsCopy = []; // one entry for each class that the state machine returns
    private readonly JsonDatumCodec<TResult>? _json = (codec as RoundTripVerifyingCodec<TResult>)?.Inner as JsonDatumCodec<TResult>;
    private bool _hasCopied, _hasWarned;

    public TResult Copy(TResult result)
    {
        // Native AOT may not list fields, so an inexact copy could go unnoticed there.
        if (result is null || !RuntimeFeature.IsDynamicCodeSupported)
            return result;
        var type = typeof(TResult).IsValueType ? typeof(TResult) : result.GetType();
        if (!_needsCopy.TryGetValue(type, out var needsCopy))
            needsCopy = _needsCopy[type] = !Immutability.IsImmutable(type);
        if (!needsCopy)
            return result;
        try
        {
            if (!codec.TryDecode(Encode(result), out var copy))
                throw new InvalidDataException("The serialized result cannot be read back.");
            if (CopyComparer.FindDifference(result, copy, checksSharing: false) is { } difference)
                throw new InvalidDataException($"In the copy, the result{difference.Path} {difference.Effect}.");
            _hasCopied = true;
            return copy;
        }
        catch (Exception error) when (error is not OutOfMemoryException)
        {
            _needsCopy[type] = _hasCopied; // a type that is not serializable at all is not tried again
            if (!_hasWarned)
                GroupsLog.QueryResultIsShared(context.Logger, error, context.GroupId, typeof(TResult).GetDisplayName());
            _hasWarned = true;
            return result;
        }
    }

    private ReadOnlySpan<byte> Encode(TResult result)
    {
        if (_json is not null)
            return _json.Encode(result); // skips the codec's own check, which is weaker
        var bytes = new ArrayBufferWriter<byte>();
        codec.Encode(result, bytes);
        return bytes.WrittenSpan;
    }
}
