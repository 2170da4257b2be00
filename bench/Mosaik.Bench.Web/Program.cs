using Mosaik.Bench.Contracts;
using Mosaik.Bench.Contracts.Messaging;
using Mosaik.Bench.Web;
using Mosaik.Bench.Web.Blogs;

var role = args switch
{
    ["node", "hub-server"] => new HubServer(),
    ["node", "hub-clients"] => new HubClients(),
    ["node", "limit-server"] => new RateLimitServer(),
    ["node", "mosaik-tick"] => new FunctionEcho<Tick>(Tick.Create(0)),
    ["node", "mosaik-order"] => new FunctionEcho<Order>(Order.Create(0)),
    ["node", "grpc-tick"] => GrpcEchoService.CreateNode(Tick.Create(0)),
    ["node", "grpc-order"] => GrpcEchoService.CreateNode(Order.Create(0)),
    ["node", "mosaik-blog"] => new BlogReplica(usesPostgres: false),
    ["node", "postgres-blog"] => new BlogReplica(usesPostgres: true),
    _ => null,
};
if (role is null)
{
    Console.Error.WriteLine("This program is started by mosaik-bench run P2 P3 W1 W2 U1.");
    return 64;
}

await LocalNode.ServeAsync(role);
return 0;
