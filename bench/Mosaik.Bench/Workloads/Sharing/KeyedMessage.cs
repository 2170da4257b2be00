using PolyType;

namespace Mosaik.Bench.Workloads.Sharing;

/// <summary>A message of benchmarks S8 and S9. <paramref name="DueAt"/> is a timestamp at a fixed rate, and zero at the maximum rate.</summary>
[GenerateShape]
internal sealed partial record KeyedMessage(int Key, long DueAt, byte[] Padding);
