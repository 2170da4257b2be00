using Mosaik.Backups.Driver;

namespace Mosaik.Backup.Tests;

/// <summary>
/// The behavior that the backup needs from every store. The tests use a directory, unless <c>eng/scenarios/backup-stores</c> passes the URL of
/// a local server.
/// </summary>
public sealed class StoreContractTests : IDisposable
{
    private readonly DirectoryInfo _directory = Directory.CreateTempSubdirectory();
    private readonly string _path = $"{Guid.NewGuid():N}";
    private readonly BackupStore _store;

    public StoreContractTests()
    {
        _directory.CreateSubdirectory($"backups/{_path}");
        _directory.CreateSubdirectory($"backups/{_path}-staging");
        _store = Open("backups", _path);
    }

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    public void Dispose()
    {
        _store.Dispose();
        _directory.Delete(recursive: true);
    }

    [Theory, InlineData(0), InlineData(9 << 20)]
    public async Task An_object_is_created_once_and_deleted(int length)
    {
        var buffer = new byte[length + 2];
        new Random(1).NextBytes(buffer);
        var content = buffer.AsMemory(1, length);
        Assert.Null(await _store.ReadAsync("a/b", Token));

        Assert.True(await _store.TryCreateAsync("a/b", content, Token));
        await _store.WriteAsync("a/b", content, Token);
        Assert.False(await _store.TryCreateAsync("a/b", new byte[1], Token));

        Assert.Equal(content.ToArray(), await _store.ReadAsync("a/b", Token));
        Assert.Equal([new StoredObject("a/b", length)], await _store.ListAsync("a/", Token).ToListAsync(Token));
        await _store.DeleteAsync("a/b", Token);
        await _store.DeleteAsync("a/b", Token);
        Assert.Null(await _store.ReadAsync("a/b", Token));
        Assert.Empty(await _store.ListAsync("a/", Token).ToListAsync(Token));
    }

    [Fact]
    public async Task Concurrent_creates_have_one_winner()
    {
        for (var round = 0; round < 10; round++)
        {
            var name = $"race/{round}";
            var results = await Task.WhenAll(Enumerable.Range(0, 4).Select(writer => Task.Run(() => _store.TryCreateAsync(name, new[] { (byte)writer }, Token), Token)));
            Assert.Single(results, true);
            Assert.Equal(Array.IndexOf(results, true), Assert.Single(await _store.ReadAsync(name, Token) ?? []));
        }
    }

    [Fact]
    public async Task A_listing_of_several_pages_is_ordered_and_stays_within_its_prefix()
    {
        string[] names = [.. Enumerable.Range(0, 1010).Select(static i => $"log/{i / 400}/{i:x8}")];
        await Parallel.ForEachAsync(names.Append("log-other/0").Reverse(), Token, async (name, token) => await _store.WriteAsync(name, new byte[1], token));
        using var neighbor = Open("backups", $"{_path}-staging");
        await neighbor.WriteAsync("log/0/other", new byte[1], Token);

        Assert.Equal(names, await _store.ListAsync("log/", Token).Select(static item => item.Name).ToArrayAsync(Token));
    }

    [Fact]
    public async Task A_missing_bucket_is_an_error_and_is_not_created()
    {
        using var store = Open("missing", _path);
        await Assert.ThrowsAnyAsync<Exception>(() => store.TryCreateAsync("a/b", new byte[1], Token));
        await Assert.ThrowsAnyAsync<Exception>(() => store.ReadAsync("a/b", Token));
        await Assert.ThrowsAnyAsync<Exception>(async () => await store.ListAsync("a/", Token).ToListAsync(Token));
    }

    [Theory]
    [InlineData("s3://id:secret@bucket/shop"), InlineData("s3://bucket:9000/shop"), InlineData("s3://bucket/shop?key=secret")]
    [InlineData("s3://bucket?region=a&region=b"), InlineData("s3://bucket?endpoint=localhost:9000"), InlineData("s3://bucket--zone--x-s3")]
    [InlineData("azure://account"), InlineData("azure://account.example/backups"), InlineData("azure://account/backups?sig=secret")]
    public void A_malformed_url_is_rejected_without_quoting_secrets(string url) =>
        Assert.DoesNotContain("secret", Assert.Throws<FormatException>(() => Open(url)).Message, StringComparison.Ordinal);

    private static BackupStore Open(string url) => BackupStores.Open(new Uri(url), TaskScheduler.Default);

    private BackupStore Open(string bucket, string path) => Open(
        (Environment.GetEnvironmentVariable("MOSAIK_TEST_STORE") ?? $"{new Uri(_directory.FullName)}/LOCATION").Replace("LOCATION", $"{bucket}/{path}", StringComparison.Ordinal));
}
