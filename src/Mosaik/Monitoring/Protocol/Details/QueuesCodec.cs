using Mosaik.Jobs;
using Mosaik.Postcard;
using Mosaik.Primitives;
using static Mosaik.Monitoring.Protocol.Details.DetailFields;

namespace Mosaik.Monitoring.Protocol.Details;

/// <summary>
/// Encodes the statistics of a node's work queues (docs/protocol/figures.md#work-queues). Rates are sent as integers, in thousandths.
/// </summary>
internal static class QueuesCodec
{
    public const byte SectionTag = 0xb5;

    private const double RateScale = 1000;

    public static void Write(ref PostcardWriter writer, IReadOnlyList<(GroupId Id, WorkQueueStatistics Statistics)> queues)
    {
        foreach (var (id, queue) in BeginSection(ref writer, SectionTag, queues, DetailsCodec.MaxListLength))
        {
            writer.WriteRaw(id.AsSpan());
            writer.WriteUInt64((ulong)queue.Bytes);
            writer.WriteUInt64((ulong)queue.MaxBytes);
            foreach (var group in BeginList(ref writer, queue.ConsumerGroups, DetailsCodec.MaxListLength))
            {
                WriteText(ref writer, group.Name);
                foreach (var count in (ReadOnlySpan<long>)[group.Workers, group.Waiting, group.Delayed, group.Running, group.DeadLetters, group.Completed])
                    writer.WriteUInt64((ulong)count);
                WriteDuration(ref writer, group.OldestAge);
                foreach (var rate in (ReadOnlySpan<double>)[group.EnqueuedPerSecond, group.CompletedPerSecond, group.FailedPerSecond])
                    writer.WriteUInt64((ulong)Math.Round(rate * RateScale));
            }
        }
    }

    public static (GroupId, WorkQueueStatistics) ReadQueue(ref PostcardReader reader) => (
        (GroupId)reader.ReadId(),
        new WorkQueueStatistics { Bytes = reader.ReadNumber(), MaxBytes = reader.ReadNumber(), ConsumerGroups = reader.ReadList(DetailsCodec.MaxListLength, ReadGroup) });

    private static ConsumerGroupStatistics ReadGroup(ref PostcardReader reader) => new()
    {
        Name = reader.ReadText(),
        Workers = reader.ReadNumber(int.MaxValue),
        Waiting = reader.ReadNumber(int.MaxValue),
        Delayed = reader.ReadNumber(int.MaxValue),
        Running = reader.ReadNumber(int.MaxValue),
        DeadLetters = reader.ReadNumber(int.MaxValue),
        Completed = reader.ReadNumber(),
        OldestAge = reader.ReadDuration(),
        EnqueuedPerSecond = reader.ReadNumber() / RateScale,
        CompletedPerSecond = reader.ReadNumber() / RateScale,
        FailedPerSecond = reader.ReadNumber() / RateScale,
    };
}
