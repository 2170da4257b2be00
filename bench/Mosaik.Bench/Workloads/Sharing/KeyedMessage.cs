namespace Mosaik.Bench.Workloads.Sharing;

/// <summary>A message of benchmark S9. <paramref name="DueAt"/> is the timestamp at which the producer should have written it.</summary>
internal sealed record KeyedMessage(int Key, long DueAt);
