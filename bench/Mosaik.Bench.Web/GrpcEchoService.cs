using Google.Protobuf.WellKnownTypes;
using Grpc.Core;
using Mosaik.Bench.Contracts;
using Mosaik.Bench.Contracts.Messaging;
using Mosaik.Bench.Web.Protobuf;

namespace Mosaik.Bench.Web;

/// <summary>The gRPC service of benchmark U1. Its callers use the generated messages directly, so a call includes no mapping from other types.</summary>
internal sealed class GrpcEchoService : Echo.EchoBase
{
    public static INodeRole CreateNode(Tick tick) => new GrpcEcho<TickMessage>(
        new() { Symbol = tick.Symbol, Sequence = tick.Sequence, PriceCents = ToCents(tick.Price), Size = tick.Size, Time = Timestamp.FromDateTime(tick.Time) },
        static (client, request) => client.EchoTickAsync(request));

    public static INodeRole CreateNode(Order order) => new GrpcEcho<OrderMessage>(
        new()
        {
            Id = order.Id.ToString(),
            Customer = order.Customer,
            Note = order.Note,
            Lines = { order.Lines.Select(static line => new LineMessage { Sku = line.Sku, Count = line.Count, PriceCents = ToCents(line.Price) }) },
        },
        static (client, request) => client.EchoOrderAsync(request));

    public override Task<TickMessage> EchoTick(TickMessage request, ServerCallContext context) => Task.FromResult(request);

    public override Task<OrderMessage> EchoOrder(OrderMessage request, ServerCallContext context) => Task.FromResult(request);

    private static long ToCents(decimal price) => (long)(price * 100);
}
