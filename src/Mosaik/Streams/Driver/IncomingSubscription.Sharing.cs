using System.Buffers.Binary;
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

    /// <summary>Reads until the link closes. The window, and not the transport, limits the messages that wait.</summary>
    private async ValueTask DeliverToMemberAsync(LinkReceiver receiver, ChannelInfo channel, MemberDriver<T>.ProducerLink link)
    {
        var member = link.Member;
        await member.WaitForRoomAsync(_stop.Token).ConfigureAwait(false);
        receiver.MaxPayload = (int)Math.Min(int.MaxValue, SharingWire.MessageHeaderBytes + Math.Max(_consumer.MaxMessageBytes, (long)SharingWire.MaxTraceBytes));
        List<(MemberCore<T>.Item, MessageOutcome?)> batch = [];
        byte[]? trace = null; // of the next message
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

            if (kind is ProducerFrame.NewGeneration or ProducerFrame.Waiting)
            {
                Flush();
                if (kind == ProducerFrame.Waiting)
                    member.OnWaiting(ProducerId);
                else
                    member.OnNewGeneration();
                return;
            }

            _receivedCount++;
            var payload = frame[SharingWire.MessageHeaderBytes..];
            T? message = default;
            MessageOutcome? outcome = MessageOutcome.Skipped;
            if (kind == ProducerFrame.TooLarge)
                OnTooLarge(BinaryPrimitives.ReadUInt32LittleEndian(payload));
            else if (payload.Length > _consumer.MaxMessageBytes) // the link's limit leaves room for a trace context
                throw receiver.AbortUndecodable(new DecodeError("the message is larger than the member allows", Offset: 0));
            else if (TryDecode(receiver, payload, out message))
                outcome = _filter is null || _filter.Matches(message) ? null : MessageOutcome.Finished;
            batch.Add((new MemberCore<T>.Item(link, slot, key, message!, payload.Length) { Trace = trace }, outcome)); // the core reads no message that has an outcome
            trace = null;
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
}
