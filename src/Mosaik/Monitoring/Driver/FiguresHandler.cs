using Mosaik.Monitoring.Protocol;
using Mosaik.Monitoring.Protocol.Details;
using Mosaik.Networking;
using Mosaik.Networking.Driver;
using Mosaik.Networking.Protocol;
using Mosaik.Primitives;
using Mosaik.Waiting;

namespace Mosaik.Monitoring.Driver;

/// <summary>Serves status reports: one response per request, until the client stops sending requests.</summary>
internal sealed class FiguresHandler(NetworkId network, FiguresSource source, LinkContext context) : IProtocolHandler
{
    /// <summary>The minimum time between two responses on a connection.</summary>
    public static readonly TimeSpan Pace = TimeSpan.FromMilliseconds(100);

    /// <summary>How long a basic report is reused, so that additional watchers cost little.</summary>
    private static readonly TimeSpan Shared = TimeSpan.FromMilliseconds(50);

    private static readonly TimeSpan Patience = TimeSpan.FromMinutes(1);

    private Answer? _last;

    /// <inheritdoc/>
    public async ValueTask ServeAsync(InboundConnection inbound, CancellationToken termination)
    {
        using var first = inbound.StartDeadline(termination);
        var link = await inbound.AcceptLinkAsync(first, termination).ConfigureAwait(false);
        await using var closing = link.ConfigureAwait(false);

        // The watcher may miss the gossiped leave notification and report a crash. Callbacks run in reverse order, so this runs before the
        // link closes.
        await using var goodbye = termination.UnsafeRegister(_ => SayGoodbye(link), null).ConfigureAwait(false);
        link.Receiver.MaxPayload = 2 * UniqueId.Length; // one id, and a few bytes
        var question = await link.ReceiveAsync(first).ConfigureAwait(false);
        var pause = new Signal(context.Scheduler, context.TimeProvider);
        while (true)
        {
            if (question.Length < UniqueId.Length || NetworkId.FromRaw(question.Span[..UniqueId.Length]) != network)
            {
                await link.CloseAsync(CloseCode.DifferentNetwork).ConfigureAwait(false);
                return;
            }

            using var deadline = new Deadline(context.TimeProvider, Patience, "The status exchange", link.RemoteId, null, termination);
            await link.SendRawAsync(AnswerTo(Question.Read(question.Span[UniqueId.Length..])), deadline).ConfigureAwait(false);
            await pause.WaitAsync(Pace, termination).ConfigureAwait(false);
            question = await link.ReceiveAsync(deadline).ConfigureAwait(false);
        }
    }

    private void SayGoodbye(Link link)
    {
        if (source.SaysGoodbye)
            link.Connection.Abort(CloseCode.GracefulShutdown, "");
    }

    private byte[] AnswerTo(Question question) => question.Depth switch
    {
        QuestionDepth.Name => FiguresCodec.Encode(source.ReadName()),
        QuestionDepth.Details => Fitted(source.ReadDetails(question)),
        _ => CurrentAnswer(),
    };

    /// <summary>
    /// Encodes a report within the size limit. If necessary, it omits the stream and group details first, and then all details.
    /// </summary>
    private static byte[] Fitted(NodeFigures figures)
    {
        var bytes = FiguresCodec.Encode(figures);
        if (bytes.Length > WireProtocol.Figures.MaxInboundPayload && figures.Details is { } details)
            bytes = FiguresCodec.Encode(figures with { Details = details with { Streams = [], Groups = [], Configuration = details.Configuration is { } all ? all with { Groups = [] } : null } });
        return bytes.Length > WireProtocol.Figures.MaxInboundPayload ? FiguresCodec.Encode(figures with { Details = null }) : bytes;
    }

    private byte[] CurrentAnswer()
    {
        if (Volatile.Read(ref _last) is { } last && context.TimeProvider.GetElapsedTime(last.At) < Shared)
            return last.Bytes;
        var answer = new Answer(FiguresCodec.Encode(source.Read()), context.TimeProvider.GetTimestamp());
        Volatile.Write(ref _last, answer);
        return answer.Bytes;
    }

    private sealed record Answer(byte[] Bytes, long At);
}
