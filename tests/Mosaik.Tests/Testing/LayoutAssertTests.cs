using Mosaik.Primitives;
using Mosaik.Testing;

namespace Mosaik.Tests.Testing;

public sealed class LayoutAssertTests : IDisposable
{
    private readonly DirectoryInfo _directory = Directory.CreateTempSubdirectory();

    private string FilePath => Path.Combine(_directory.FullName, "layouts", "customer.txt");

    public void Dispose() => _directory.Delete(recursive: true);

    [Fact]
    public void The_file_follows_compatible_changes_and_remembers_removed_members()
    {
        Fails("has been created", () => LayoutAssert.Compatible<Customer>(FilePath));
        LayoutAssert.Compatible<Customer>(FilePath);
        Fails("Swapped.Points is member 1", () => LayoutAssert.Compatible<Swapped>(FilePath));
        Fails("A key", () => LayoutAssert.CompatibleKey<WithEmail>(FilePath));

        LayoutAssert.Compatible<WithEmail>(FilePath);
        LayoutAssert.Compatible<Customer>(FilePath);
        Assert.Contains("string? Email", File.ReadAllText(FilePath), StringComparison.Ordinal);
        Fails("takes the place of Email", () => LayoutAssert.Compatible<WithPhone>(FilePath));
    }

    [Fact]
    public void A_file_that_an_editor_has_saved_is_read_and_left_alone_and_a_damaged_one_fails()
    {
        Fails("has been created", () => LayoutAssert.Compatible<WithEmail>(FilePath));
        var saved = $"\uFEFF{File.ReadAllText(FilePath)}\n".ReplaceLineEndings("\r\n");
        File.WriteAllText(FilePath, saved);
        var bytes = File.ReadAllBytes(FilePath);
        LayoutAssert.Compatible<WithEmail>(FilePath);
        Assert.Equal(bytes, File.ReadAllBytes(FilePath));

        File.WriteAllText(FilePath, saved[..^12]);
        Fails("damaged", () => LayoutAssert.Compatible<WithEmail>(FilePath));
    }

    [Fact]
    public void A_changed_wire_name_fails_until_its_line_is_deleted()
    {
        Fails("has been created", () => LayoutAssert.Compatible<Customer>(FilePath));
        Fails("records \"Shop::Customer\"", () => LayoutAssert.Compatible<Client>(FilePath));

        File.WriteAllLines(FilePath, [.. File.ReadAllLines(FilePath).Where(static line => !line.StartsWith("wire name:", StringComparison.Ordinal))]);
        LayoutAssert.Compatible<Client>(FilePath);
        Fails("[WireName]", () => LayoutAssert.Compatible<Customer>(FilePath));
    }

    private static void Fails(string part, Action check) =>
        Assert.Contains(part, Assert.Throws<InvalidOperationException>(check).Message, StringComparison.Ordinal);

    public sealed record Client(int Credit, int Points);

    [WireName("Shop::Customer")]
    public sealed record Customer(int Credit, int Points);

    public sealed record Swapped(int Points, int Credit);

    [WireName("Shop::Customer")]
    public sealed record WithEmail(int Credit, int Points, string? Email);

    public sealed record WithPhone(int Credit, int Points, string? Phone);
}
