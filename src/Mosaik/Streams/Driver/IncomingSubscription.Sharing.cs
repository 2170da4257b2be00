using System.Buffers.Binary;
using System.Diagnostics.CodeAnalysis;
using Mosaik.Networking;
using Mosaik.Networking.Driver;
using Mosaik.Networking.Protocol;
using Mosaik.Streams.Driver.Sharing;
using Mosaik.Streams.Protocol.Sharing;

namespace Mosaik.Streams.Driver;

/// <content>Receives the frames of a shared subscription, and passes the messages to the node's member instead of the consumer's queue.</content>
internal sealed partial class IncomingSubscription<T>
{
    /// <summary>Explains a close code with which a producer refuses to share. Returns null for any other code.</summary>
    private static string? DescribeRefusal(CloseCode? code) =>
        code == CloseCode.DifferentNetwork ? "The producer is a Rust node or a release before 0.3, and cannot share its stream. Update the producer."
        : code == SharingWire.UnknownKey ? "The producer's message type lacks the key's property. Update the producer, or choose another key."
        : null;

    /// <summary>Reads until the link closes. The window limits the messages that wait. For a producer of release 0.3, so does the transport.</summary>
    private async ValueTask DeliverToMemberAsync(LinkReceiver receiver, ChannelInfo channel, MemberDriver<T>.ProducerLink link)
    {
        var member = link.Member;
        await member.WaitForRoomAsync(link, isNew: true, _stop.Token).ConfigureAwait(false);
        receiver.MaxPayload = (int)Math.Min(int.MaxValue, SharingWire.MessageHeaderBytes + Math.Max(_consumer.MaxMessageBytes, (long)SharingWire.MaxTraceBytes));
        List<(MemberCore<T>.Item, MessageOutcome?)> batch = [];
        byte[]? trace = null; // of the next message
        var isLastChance = false; // as above
        while (true)
        {
            var frame = await receiver.ReceiveAsync(_stop.Token).ConfigureAwait(false);
            try
            {
                do
                    ReadFrame(frame.Span);
                while (batch.Count < MaxBatchCount && receiver.TryReceive(out frame));
                Flush();
            }
            catch (LinkException)
            {
                link.IsRejected = true;
                throw;
            }

            if (!link.AcceptsReports)
                await member.WaitForRoomAsync(link, isNew: false, _stop.Token).ConfigureAwait(false);
        }

        void ReadFrame(ReadOnlySpan<byte> frame)
        {
            if (!SharingWire.TryReadHeader(frame, out var kind, out var slot, out var key))
                throw receiver.AbortUndecodable(new DecodeError("the frame of a shared subscription is malformed", Offset: 0));
            if (kind == ProducerFrame.Trace)
            {
                trace = frame[1..].ToArray();
                return;
            }

            if (kind == ProducerFrame.LastChance)
            {
                isLastChance = true;
                return;
            }

            if (kind is not (ProducerFrame.Message or ProducerFrame.TooLarge))
            {
                Flush();
                member.OnNotice(link, kind);
                return;
            }

            _receivedCount++;
            var payload = frame[SharingWire.MessageHeaderBytes..];
            T? message = default;
            var mayWait = link.AcceptsReports && !isLastChance; // for a member that can read it
            MessageOutcome? outcome = mayWait ? MessageOutcome.Unreadable : MessageOutcome.Skipped;
            if (kind == ProducerFrame.TooLarge && mayWait)
                OnUnreadable(member, error: null, payload, isTooLarge: true);
            else if (kind == ProducerFrame.TooLarge)
                OnTooLarge(BinaryPrimitives.ReadUInt32LittleEndian(payload));
            else if (payload.Length > _consumer.MaxMessageBytes) // the link's limit leaves room for a trace context
                throw receiver.AbortUndecodable(new DecodeError("the message is larger than the member allows", Offset: 0));
            else if (mayWait && _consumer.Options.SkipUndecodable ? TryDecodeOrWait(member, payload, out message) : TryDecode(receiver, payload, out message))
                outcome = _filter is null || _filter.Matches(message) ? null : MessageOutcome.Finished;
            batch.Add((new MemberCore<T>.Item(link, slot, key, message!, payload.Length) { Trace = trace }, outcome)); // the core reads no message that has an outcome
            (trace, isLastChance) = (null, false);
        }

        void Flush()
        {
            var bytes = 0L;
            foreach (var (item, _) in batch)
                bytes += item.Bytes;
            channel.RecordBatch(batch.Count, bytes);
            _consumer.RecordShared(batch.Count, bytes);
            if (!member.TryReceive(link, batch))
                throw receiver.AbortUndecodable(new DecodeError("the producer has sent more messages than the member allows", Offset: 0));
            batch.Clear();
        }
    }

    /// <summary>Decodes a message. A failure is no loss, because another member may read the message.</summary>
    private bool TryDecodeOrWait(MemberDriver<T> member, ReadOnlySpan<byte> payload, [MaybeNullWhen(false)] out T message)
    {
        Exception? failure = null;
        try
        {
            if (_codec.TryDecode(payload, out message))
                return true;
        }
        catch (Exception error) when (error is not OutOfMemoryException)
        {
            failure = error; // the codec is user code
        }

        message = default;
        OnUnreadable(member, failure, payload, isTooLarge: false);
        return false;
    }

    private void OnUnreadable(MemberDriver<T> member, Exception? error, ReadOnlySpan<byte> payload, bool isTooLarge)
    {
        if (!_logLimiter.ShouldLog(nameof(OnUnreadable), out var suppressed))
            return;
        var problem = isTooLarge ? $"it exceeds MaxDatumBytes ({_consumer.MaxMessageBytes})." : DescribeDecodeFailure(error, payload);
        SharingLog.MessageUnreadable(_context.Logger, _consumer.Name, member.Name, ProducerId, problem, suppressed);
    }
}
