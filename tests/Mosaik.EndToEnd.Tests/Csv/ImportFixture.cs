using System.Net;
using Mosaik.Collections;
using Mosaik.Primitives;

namespace Mosaik.EndToEnd.Tests.Csv;

/// <summary>One node with the database "main", and a directory for files.</summary>
internal sealed class ImportFixture : IAsyncDisposable
{
    public const string NetworkName = "e2e-import";

    private readonly DirectoryInfo _root = Directory.CreateTempSubdirectory("mosaik-import-");
    private Network? _node;

    public string[] ConnectArguments => ["--network", NetworkName, "--listen", "127.0.0.1:0", "--wait", "300s", "--peer", $"{_node?.Local.Address}"];

    public string PathOf(string name) => Path.Combine(_root.FullName, name);

    /// <summary>Starts the node with the table main/rows.</summary>
    public async Task<Table<TKey, TValue>> OpenAsync<TKey, TValue>(Action<DatabaseSchema, Table<TKey, TValue>>? addIndexes = null, DatumFormat? format = null)
        where TKey : notnull
    {
        _node = await ProtocolNode.StartAsync(NetworkName, new() { Replicas = 1, DataDirectory = PathOf("data"), BindAddresses = [new IPEndPoint(IPAddress.Loopback, 0)] });
        var database = _node.Collections.Database(
            "main", schema => new OneTable<TKey, TValue>(schema, addIndexes, format), new CollectionOptions { WriteTimeout = BusyMachine.Timeout });
        await database.When.Online().WaitAsync(BusyMachine.Timeout);
        return database.Rows;
    }

    /// <summary>Runs <c>mosaik table VERB main/rows FILE</c>, and returns its stderr.</summary>
    public async Task<string> RunAsync(int exitCode, string verb, string file, params string[] options)
    {
        var call = await ToolCall.RunAsync(["table", verb, "main/rows", PathOf(file), .. options, .. ConnectArguments]);
        Assert.True(call.ExitCode == exitCode, call.ToString());
        return call.Errors;
    }

    public async Task<string> ImportAsync(int exitCode, string content, params string[] options)
    {
        await File.WriteAllTextAsync(PathOf("in"), content);
        return await RunAsync(exitCode, "import", "in", options);
    }

    public async ValueTask DisposeAsync()
    {
        if (_node is not null)
            await _node.DisposeAsync();
        _root.Delete(recursive: true);
    }

    private sealed class OneTable<TKey, TValue> : Database
        where TKey : notnull
    {
        public OneTable(DatabaseSchema schema, Action<DatabaseSchema, Table<TKey, TValue>>? addIndexes, DatumFormat? format)
            : base(schema)
        {
            Rows = schema.Table<TKey, TValue>("rows", new() { Format = format });
            addIndexes?.Invoke(schema, Rows);
        }

        public Table<TKey, TValue> Rows { get; }
    }
}
