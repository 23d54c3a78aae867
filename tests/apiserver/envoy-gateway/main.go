// Command envoy-gateway is Envoy Gateway. With the arguments `observe CERTIFICATES NAMESPACE/GATEWAY` it is a client of it
// instead, which gets what a proxy gets. After every message it prints the ports that a request without a preview header
// or a cookie would then reach.
package main

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"log"
	"os"
	"slices"

	"github.com/envoyproxy/gateway/cmd/envoy-gateway/root"
	core "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	endpoint "github.com/envoyproxy/go-control-plane/envoy/config/endpoint/v3"
	route "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"
	discovery "github.com/envoyproxy/go-control-plane/envoy/service/discovery/v3"
	"github.com/envoyproxy/go-control-plane/pkg/resource/v3"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"
	ctrl "sigs.k8s.io/controller-runtime"
)

func main() {
	if len(os.Args) == 4 && os.Args[1] == "observe" {
		observe(os.Args[2], os.Args[3])
	}
	check(root.GetRootCommand(nil).ExecuteContext(ctrl.SetupSignalHandler()))
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func must[T any](value T, err error) T {
	check(err)
	return value
}

func observe(certificates, gateway string) {
	own, roots := must(tls.LoadX509KeyPair(certificates+"/tls.crt", certificates+"/tls.key")), x509.NewCertPool()
	roots.AppendCertsFromPEM(must(os.ReadFile(certificates + "/ca.crt")))
	security := credentials.NewTLS(&tls.Config{Certificates: []tls.Certificate{own}, RootCAs: roots, ServerName: "envoy-gateway"})
	client := discovery.NewAggregatedDiscoveryServiceClient(must(grpc.NewClient("127.0.0.1:18000", grpc.WithTransportCredentials(security))))
	stream, node := must(client.DeltaAggregatedResources(context.Background())), &core.Node{Id: "observer", Cluster: gateway}
	for _, kind := range []string{resource.ClusterType, resource.EndpointType, resource.RouteType} {
		check(stream.Send(&discovery.DeltaDiscoveryRequest{Node: node, TypeUrl: kind}))
	}
	routes, endpoints := map[string]*route.RouteConfiguration{}, map[string]*endpoint.ClusterLoadAssignment{}
	for {
		message := must(stream.Recv())
		for _, it := range message.Resources {
			switch message.TypeUrl {
			case resource.RouteType:
				routes[it.Name] = &route.RouteConfiguration{}
				check(it.Resource.UnmarshalTo(routes[it.Name]))
			case resource.EndpointType:
				endpoints[it.Name] = &endpoint.ClusterLoadAssignment{}
				check(it.Resource.UnmarshalTo(endpoints[it.Name]))
			}
		}
		for _, name := range message.RemovedResources {
			delete(routes, name)
			delete(endpoints, name)
		}
		for _, configuration := range routes {
			for _, host := range configuration.VirtualHosts {
				for _, cluster := range ordinaryClusters(host) {
					for _, locality := range endpoints[cluster].GetEndpoints() {
						for _, it := range locality.LbEndpoints {
							fmt.Print(it.GetEndpoint().GetAddress().GetSocketAddress().GetPortValue(), " ")
						}
					}
				}
			}
		}
		fmt.Println()
		check(stream.Send(&discovery.DeltaDiscoveryRequest{TypeUrl: message.TypeUrl, ResponseNonce: message.Nonce}))
	}
}

func ordinaryClusters(host *route.VirtualHost) (clusters []string) {
	isSpecial := func(header *route.HeaderMatcher) bool { return header.Name != "x-konfidence-stage" }
	for _, rule := range host.Routes {
		if !slices.ContainsFunc(rule.GetMatch().GetHeaders(), isSpecial) {
			clusters = append(clusters, rule.GetRoute().GetCluster())
			for _, weighted := range rule.GetRoute().GetWeightedClusters().GetClusters() {
				clusters = append(clusters, weighted.Name)
			}
		}
	}
	return clusters
}
