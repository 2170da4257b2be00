// A distributed order book: two traders stream orders to a matcher; three matchers execute them through consensus, so that
// each of them holds the same book. The fills are streamed to an observer. The six nodes connect over encrypted QUIC.
//
//   dotnet run -c Release --project samples/OrderBook                  # all nodes in one process
//   dotnet run -c Release --project samples/OrderBook -- --processes   # one process per node
//   dotnet run -c Release --project samples/OrderBook -- --data DIR    # the matchers persist the book
using OrderBook;

return args switch
{
    [] => await Conductor.RunAsync(Node.RunAsync, null),
    ["--processes"] => await Conductor.RunAsync(ChildProcess.RunAsync, null),
    ["--data", [not '-', ..] data] => await Conductor.RunAsync(Node.RunAsync, data),
    ["--processes", "--data", [not '-', ..] data] => await Conductor.RunAsync(ChildProcess.RunAsync, data),
    ["--data", [not '-', ..] data, "--processes"] => await Conductor.RunAsync(ChildProcess.RunAsync, data),
    ["node", var name, var network] => await ChildProcess.BeAsync(name, network, null),
    ["node", var name, var network, var contact] => await ChildProcess.BeAsync(name, network, contact),
    _ => Usage(),
};

static int Usage()
{
    Console.Error.WriteLine("usage: OrderBook [--processes] [--data DIR]");
    return 2;
}
