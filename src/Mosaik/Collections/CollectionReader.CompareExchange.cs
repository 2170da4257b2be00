using System.Runtime.CompilerServices;
using Mosaik.Codecs.Protocol;
using Mosaik.Groups;
using Mosaik.Postcard;

namespace Mosaik.Collections;

/// <content>
/// Compare-exchange for maps, registers and priority queues. The caller passes values, but replicas compare encoded bytes, and equal values
/// can have different encodings. So if the local replica holds the expected value, the command expects exactly the bytes stored there.
/// </content>
public abstract partial class CollectionReader
{
    [AsyncMethodBuilder(typeof(PoolingAsyncValueTaskMethodBuilder<>))]
    private protected static async ValueTask<bool> GetReplyAsync(ValueTask<ReplyAt<bool>> replyTask) => await replyTask.ConfigureAwait(false);

    /// <summary>
    /// Returns the revision of a compare-exchange. The revision is known even if the reply with the comparison's result was lost.
    /// </summary>
    private protected static async ValueTask<Revision> GetRevisionAsync(ValueTask<ReplyAt<bool>> replyTask)
    {
        try
        {
            return new Revision((await replyTask.ConfigureAwait(false)).Index.Value);
        }
        catch (CollectionOfflineException e) when (e.InnerException is GroupOfflineException { Reason: OfflineReason.ReplyLost, Assigned: { } range })
        {
            return new Revision(range.Start.Value);
        }
    }

    /// <summary>
    /// Runs a compare-exchange, and submits the first attempt synchronously. <paramref name="readStoredBytes"/> reads the local replica's
    /// value. <paramref name="encode"/> builds the command from the expected and new bytes, where null means no value.
    /// <paramref name="arguments"/> is only included in exceptions.
    /// </summary>
    private protected ValueTask<ReplyAt<bool>> RunCompareExchangeAsync<TArguments, TValue>(
        TArguments arguments,
        Optional<TValue> expected,
        Optional<TValue> replacement,
        Func<byte[]?> readStoredBytes,
        Func<byte[]?, byte[]?, byte[]> encode,
        CancellationToken cancellationToken)
    {
        var codec = GetValueCodec<TValue>();
        CompareExchangeState<TValue>? exchange = null;
        return RetryAsync(firstAttempt: AttemptAsync(EncodeFirstAttempt));

        // The state is created in this callback, so that Encode wraps the exception if a value cannot be serialized.
        byte[] EncodeFirstAttempt(TArguments _)
        {
            exchange = new CompareExchangeState<TValue>(codec, expected, replacement, MaxCommandBytes);
            exchange.TryExpectStoredBytes(readStoredBytes());
            return encode(exchange.ExpectedBytes, exchange.ReplacementBytes);
        }

        ValueTask<ReplyAt<bool>> AttemptAsync(Func<TArguments, byte[]> encodeAttempt) =>
            ExecuteWithReplyAsync(Encode(encodeAttempt, arguments), codec.Format, arguments, cancellationToken);

        // Replicas compare bytes, so an attempt can fail although the values are equal: the local replica may have been stale, or another
        // application version may have changed only properties that are unknown here. After a failed attempt, the local replica has applied
        // all earlier writes. Retry if it now holds the expected value in a different encoding.
        async ValueTask<ReplyAt<bool>> RetryAsync(ValueTask<ReplyAt<bool>> firstAttempt)
        {
            var outcome = await firstAttempt.ConfigureAwait(false);
            while (!outcome.Reply && exchange!.TryExpectStoredBytes(readStoredBytes())) // set by the first attempt
            {
                cancellationToken.ThrowIfCancellationRequested();
                outcome = await AttemptAsync(_ => encode(exchange.ExpectedBytes, exchange.ReplacementBytes)).ConfigureAwait(false);
            }

            return outcome;
        }
    }
}
