using CsCheck;
using Mosaik.Streams.Protocol;

namespace Mosaik.Tests.Streams;

public sealed class InFlightFramesTests
{
    [Fact]
    public void Only_frames_that_end_after_the_acknowledged_offset_remain() =>
        Gen.Select(Gen.Int[4, 7], Gen.Int[0, 3], Gen.Int[0, 25]).Array[0, 60].ForAll(static steps =>
        {
            var frames = new InFlightFrames();
            var model = new List<(long End, int Length)>();
            long written = 0, acknowledged = -3; // the start of the stream comes before the frames
            foreach (var (length, count, more) in steps)
            {
                for (var i = 0; i < count; i++)
                {
                    frames.Add(length);
                    model.Add((written += length, length));
                }

                acknowledged = Math.Min(written, acknowledged + more);
                model.RemoveAll(frame => frame.End <= acknowledged);
                Assert.Equal((model.Count, model.Sum(static frame => frame.Length - 4)), frames.Acknowledge(acknowledged));
            }

            Assert.Equal((0, 0), frames.Acknowledge(long.MaxValue));
        });
}
