using System.Diagnostics;
using System.Net.Sockets;

namespace Mosaik.EndToEnd.Tests;

/// <summary>One distributed trace follows a request through all processes that handle it.</summary>
[Slow]
public sealed class TraceTests
{
    private const string Client = "00f067aa0ba902b7"; // the id of the client's span

    [Fact]
    public async Task An_order_is_followed_from_its_request_through_the_leader_to_all_replicas()
    {
        await using var receiver = new OtlpReceiver();
        var (http, udp) = (FreePorts.Tcp(3), FreePorts.Udp(3));
        using var client = new HttpClient { Timeout = BusyMachine.Timeout };
        await using var first = Run(1);
        await using var second = Run(2);
        await using var third = Run(3);

        // Each order has its own trace. Repeat, because an order may arrive before all replicas are connected, or at the leader.
        List<(string Trace, string Replica)> orders = [];
        var deadline = DateTime.UtcNow + BusyMachine.Timeout;
        for (var replica = 1; !orders.Exists(IsComplete); replica = (replica % 3) + 1)
        {
            if (DateTime.UtcNow > deadline)
                throw new TimeoutException($"{string.Join('\n', orders.SelectMany(o => receiver.Of(o.Trace)))}\n{first.Errors}\n{second.Errors}\n{third.Errors}");
            var (more, trace) = (receiver.More, ActivityTraceId.CreateRandom().ToHexString());
            if (!await TryOrderAsync(replica, trace))
            {
                await Task.Delay(100); // it is starting
                continue;
            }

            orders.Add((trace, $"replica {replica}"));
            await more.WaitAsync(BusyMachine.Timeout);
        }

        // Every replica has applied the order once.
        Assert.Equal(3, receiver.Of(orders.Find(IsComplete).Trace).Count(s => s.Name == "apply Stock"));

        ToolProcess Run(int replica) =>
            ToolProcess.Sample(receiver.Environment, "StockService", $"{replica}", "--HttpPort", $"{http}", "--UdpPort", $"{udp}");

        async Task<bool> TryOrderAsync(int replica, string trace)
        {
            using var order = new HttpRequestMessage(HttpMethod.Put, $"http://127.0.0.1:{http + replica}/deliveries/{Guid.NewGuid()}");
            order.Headers.Add("traceparent", $"00-{trace}-{Client}-01");
            order.Content = JsonContent.Create(new { Item = "apple", Count = 1 });
            try
            {
                using var response = await client.SendAsync(order);
                return response.IsSuccessStatusCode;
            }
            catch (Exception error) when (error is HttpRequestException or SocketException)
            {
                return false;
            }
        }

        // Whether a follower received the order, the leader committed it, and all replicas applied it.
        bool IsComplete((string Trace, string Replica) order)
        {
            var spans = receiver.Of(order.Trace);
            var request = spans.FirstOrDefault(s => s.Parent == Client && s.Instance == order.Replica);
            var call = spans.FirstOrDefault(s => s.Parent == request?.Id && s.Name == "execute Stock" && s.Instance == order.Replica);
            var applied = spans.Where(s => s.Parent == call?.Id && s.Name == "apply Stock").ToArray();
            return applied.Select(s => s.Instance).Distinct().Count() == 3
                && applied.Where(s => s.IsLeader).ToArray() is [var leader] && leader.Instance != order.Replica;
        }
    }
}
