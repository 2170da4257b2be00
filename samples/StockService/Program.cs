using StockService;

// "1", "2" or "3" runs that replica; without it all three run in this process. With "--data DIR" they keep the stock on disk.
int[] replicas = args is ["1" or "2" or "3", ..] ? [args[0][0] - '0'] : [1, 2, 3];
await Task.WhenAll(replicas.Select(replica => Service.Build(replica, args).RunAsync()));
