using System.Threading.Channels;

namespace Mosaik.Simulation.Streams;

/// <summary>Records in the ledger the messages that had no recipient.</summary>
internal sealed class UndeliveredSink(StreamsLedger ledger) : ChannelWriter<Datum>
{
    public override bool TryWrite(Datum item)
    {
        ledger.OnUndelivered(item);
        return true;
    }

    public override ValueTask<bool> WaitToWriteAsync(CancellationToken cancellationToken = default) => new(true);
}
