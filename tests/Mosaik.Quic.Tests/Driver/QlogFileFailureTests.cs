using Microsoft.Extensions.Logging.Abstractions;
using Mosaik.Quic.Driver.Files;

namespace Mosaik.Quic.Tests.Driver;

/// <summary>Tests a trace file on a full disk.</summary>
public sealed class QlogFileFailureTests
{
    [Fact]
    public void A_failed_write_closes_the_file()
    {
        using var disk = new FullDisk();
        using var file = new QlogTraceFactory.QlogFile(new StreamWriter(disk), "trace", NullLogger.Instance);
        file.Write(new string('x', 10_000));
        Assert.False(disk.CanWrite);
        file.Write("ignored");
    }

    private sealed class FullDisk : MemoryStream
    {
        public override void Write(ReadOnlySpan<byte> buffer) => throw new IOException("The disk is full.");

        public override void Flush() => throw new IOException("The disk is full.");
    }
}
