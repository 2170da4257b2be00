using System.Buffers.Binary;
using System.Net;
using System.Text;
using Mosaik.Cli;
using Mosaik.Cli.Collections;
using Mosaik.Collections;
using Mosaik.Primitives;
using Mosaik.Tables.Protocol;

namespace Mosaik.EndToEnd.Tests;

/// <summary>The estimate of an import's memory agrees with imports that were measured beside a replica, with a limit of 512 MiB.</summary>
public sealed class ImportGrowthTests
{
    private const long FreeBytes = 370 << 20; // 90% of the limit, less the two idle processes

    [Fact]
    public void Rows_that_fit_only_if_they_are_compressed_cause_a_warning()
    {
        var members = Enumerable.Range(0, 60).Select(static i => $"\"ShippingAddressCountry{i:0000}\":{i}");
        Assert.StartsWith("warning: ", Check(109_519, $"{{{string.Join(',', members)}}}"), StringComparison.Ordinal);
    }

    [Fact]
    public void Small_rows_count_with_their_overhead()
    {
        var value = $$"""{"Text":"{{new string('x', 70)}}"}""";
        Assert.StartsWith("warning: ", Check(1_000_000, value), StringComparison.Ordinal);
        Assert.Contains("'kubectl exec -i ", Assert.Throws<ToolException>(() => Check(1_180_000, value)).Message, StringComparison.Ordinal);
    }

    [Fact]
    public void A_replaced_row_counts_with_its_growth()
    {
        var growth = new ImportGrowth();
        growth.AddRow(CreateRow(1, """{"Text":"abc"}"""), stored: CreateRow(1, """{"Text":"a"}"""));
        Assert.Equal((2, 2), (growth.CompressedBytes, growth.UncompressedBytes));
    }

    [Fact]
    public async Task A_key_counts_once_with_its_growth_over_the_stored_item()
    {
        await using var node = await ProtocolNode.StartAsync("e2e-growth", new() { BindAddresses = [new IPEndPoint(IPAddress.Loopback, 0)] });
        var map = node.Collections.Map<long, string>("texts", new CollectionOptions { Format = DatumFormat.Postcard, WriteTimeout = BusyMachine.Timeout });
        await map.SetAsync(1, "123456789"); // 10 bytes with its length
        var growth = new ImportGrowth();
        foreach (var (key, bytes) in ((long, int)[])[(1, 4000), (1, 5000), (2, 300 - sizeof(long))])
            growth.AddItem([TextType.Encode(key), new byte[bytes]], keyPart: 0, map.State.Items);
        Assert.Equal((5290, 5290), (growth.CompressedBytes, growth.UncompressedBytes));
    }

    private static TableItem CreateRow(int key, string value)
    {
        var sortKey = new byte[sizeof(long)];
        BinaryPrimitives.WriteInt64BigEndian(sortKey, key);
        var content = TableItem.EncodeContent(sortKey.AsSpan(^3), Encoding.UTF8.GetBytes(value));
        return TableItem.Create(new SavedRow(sortKey, content, Revision: 0, ExpiresAt: 0, Owner: 0, TableChangeKind.Set));
    }

    private static string Check(int rowCount, string value)
    {
        var growth = new ImportGrowth();
        growth.AddRow(CreateRow(1, value), stored: null);
        using var warnings = new StringWriter();
        new SharedMemoryLimit.ImportCheck(FreeBytes, refuses: true, warnings).Check(rowCount * growth.CompressedBytes, rowCount * growth.UncompressedBytes, "in all");
        return warnings.ToString();
    }
}
